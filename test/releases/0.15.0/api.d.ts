@@ 1,623
  readonly numberFilters?: readonly string[];
@@ 624,1651
declare interface ProducerProps extends Omit<UserCode, 'function'>, FunctionSize {
  readonly timeout?: Duration;
  readonly expectedConcurrency?: number;
@@ 760,2
@@ 2275,191
  addProducer(id: string, props: ProducerProps): lambda.Function;
@@ 2466,110
    ProducerProps,
@@ 2576,1233