import { Duration, RemovalPolicy, Validations } from 'aws-cdk-lib';
import * as ec2 from 'aws-cdk-lib/aws-ec2';
import * as rds from 'aws-cdk-lib/aws-rds';
import { Secret } from 'aws-cdk-lib/aws-secretsmanager';
import type { Construct } from 'constructs';
import { defined } from '../../shared/core/input.ts';
import { Database } from '../constructs/database.ts';
import { Engine } from '../constructs/engine.ts';
import type { AppSettings } from '../context.ts';

const POSTGRES = rds.DatabaseInstanceEngine.postgres({ version: rds.PostgresEngineVersion.VER_17 });
/** Express has no licence fee, no standby, and a limit of 10 GB per database. */
const SQL_SERVER = rds.DatabaseInstanceEngine.sqlServerEx({
  version: rds.SqlServerEngineVersion.VER_16_00_4236_2_V1,
});

/** The app's database, new or existing. */
export function appDatabase(scope: Construct, settings: AppSettings, vpc: ec2.IVpc | undefined): Database {
  const { engine, databaseName } = settings;
  if (settings.database === 'existing') return existing(scope, settings, vpc);
  if (vpc === undefined) {
    throw new Error(
      'Cannot create a database on an emulator, because there is no VPC. Set relaybox:database=existing.',
    );
  }
  const instance = new rds.DatabaseInstance(scope, 'Database', {
    ...(engine === 'postgres'
      ? { engine: POSTGRES, databaseName, iamAuthentication: true }
      : { engine: SQL_SERVER, licenseModel: rds.LicenseModel.LICENSE_INCLUDED }),
    ...sized(settings),
    vpc,
    vpcSubnets: { subnetType: ec2.SubnetType.PRIVATE_ISOLATED },
  });
  Validations.of(instance).acknowledge({
    id: 'AwsSolutions-RDS11',
    reason:
      'The security group allows traffic only from the functions, so a non-default port would add no protection',
  });
  if (engine === 'sqlserver') {
    Validations.of(instance).acknowledge({
      id: 'AwsSolutions-RDS3',
      reason: 'SQL Server Express does not support a standby. If you need a standby, use another edition',
    });
  }
  return Database.fromInstance(instance, { databaseName });
}

function existing(scope: Construct, settings: AppSettings, vpc: ec2.IVpc | undefined): Database {
  const secret = Secret.fromSecretCompleteArn(scope, 'DatabaseSecret', settings.databaseSecretArn);
  const group = settings.databaseSecurityGroupId;
  return Database.fromSecret(secret, {
    databaseName: settings.databaseName,
    hostname: settings.databaseHost,
    engine: Engine.of(settings.engine),
    securityGroups: group
      ? [ec2.SecurityGroup.fromSecurityGroupId(scope, 'DatabaseSecurityGroup', group)]
      : [],
    ...defined({
      vpc,
      port: settings.databasePort,
      proxy: settings.databaseProxy,
      tls: settings.databaseTls,
      maxConnections: settings.databaseMaxConnections,
      resourceId: settings.databaseResourceId,
    }),
  });
}

/** A standby, backups and deletion protection, so losing the instance loses no data. */
function sized({ engine, instanceType, multiAz = engine === 'postgres', storageGb }: AppSettings) {
  return {
    credentials: rds.Credentials.fromUsername('relaybox'),
    // RDS creates and rotates the password, so no rotation function is needed.
    manageMasterUserPassword: true,
    instanceType: new ec2.InstanceType(instanceType ?? (engine === 'postgres' ? 't4g.micro' : 't3.small')),
    multiAz,
    allocatedStorage: storageGb,
    maxAllocatedStorage: storageGb * 5,
    storageType: rds.StorageType.GP3,
    storageEncrypted: true,
    backupRetention: Duration.days(14),
    deletionProtection: true,
    removalPolicy: RemovalPolicy.SNAPSHOT,
    autoMinorVersionUpgrade: true,
    publiclyAccessible: false,
    copyTagsToSnapshot: true,
  };
}
