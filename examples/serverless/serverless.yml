service: orders

provider:
  name: aws
  runtime: nodejs24.x # The newest that osls accepts.
  timeout: 30
  memorySize: 512
  iam:
    role:
      managedPolicies:
        - ${cf:orders-relaybox.ApiPolicy}
        - ${cf:orders-relaybox.InvoicesPolicy}

package:
  patterns: ["!**", "dist/**"]

functions:
  api:
    handler: dist/place-order.handler
    environment: ${file(relaybox.cjs):api}
  invoices:
    handler: dist/write-invoice.handler
    environment: ${file(relaybox.cjs):invoices}
    events:
      - sqs:
          arn: !GetAtt Orders.Arn
          maximumConcurrency: 2
          # Without this, Lambda deletes the messages that failed.
          functionResponseType: ReportBatchItemFailures

resources:
  Resources:
    Orders:
      Type: AWS::SQS::Queue
      Properties:
        QueueName: ${cf:orders-relaybox.QueueName}
        VisibilityTimeout: 180
        RedrivePolicy:
          deadLetterTargetArn: !GetAtt DeadOrders.Arn
          maxReceiveCount: 5
    DeadOrders:
      Type: AWS::SQS::Queue
      Properties:
        MessageRetentionPeriod: 1209600
