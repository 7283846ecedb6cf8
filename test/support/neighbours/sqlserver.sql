-- What an application keeps in its database. Relaybox must take no notice of any of it.
CREATE SCHEMA crm;
GO
CREATE SCHEMA payroll;
GO
CREATE TYPE crm.Cents FROM BIGINT NOT NULL;
CREATE PARTITION FUNCTION ByYear (INT) AS RANGE RIGHT FOR VALUES (2020, 2030);
CREATE PARTITION SCHEME ByYear AS PARTITION ByYear ALL TO ([PRIMARY]);
GO
CREATE TABLE dbo.Deals (
  [Id] INT IDENTITY PRIMARY KEY,
  [Title] NVARCHAR(80) COLLATE Latin1_General_100_BIN2,
  [Price] crm.Cents DEFAULT 0,
  [Held] BIT,
  [Sequence] AS [Price] * 2 PERSISTED,
  [Identity] AS LOWER([Title])
);
CREATE UNIQUE INDEX DealsByTitle ON dbo.Deals ([Identity]);
CREATE INDEX Unfinished ON dbo.Deals ([Price]) WHERE [Held] = 0;
ALTER INDEX Unfinished ON dbo.Deals DISABLE;

-- Relaybox's names, with other meanings.
CREATE TABLE crm.OutboxMessages ([Year] INT, [Sequence] NCHAR(4)) ON ByYear ([Year]);
-- Its value does not fit in a BIGINT.
CREATE SEQUENCE crm.Barcodes AS DECIMAL(38, 0) START WITH 100000000000000000000;

-- Only the database's owner can read this schema.
CREATE TABLE payroll.InboxKeys ([Sequence] INT);
DENY SELECT, VIEW DEFINITION ON SCHEMA::payroll TO public;
GO
CREATE VIEW crm.InboxMessages AS SELECT [Id], [Price] FROM dbo.Deals;
GO
CREATE TRIGGER dbo.KeepDeals ON dbo.Deals AFTER UPDATE, DELETE AS RAISERROR (N'Deals are kept', 16, 1);
GO
CREATE FUNCTION crm.IsOwn (@id INT) RETURNS TABLE WITH SCHEMABINDING AS RETURN SELECT 1 AS [Own] WHERE @id = 1;
GO
CREATE SECURITY POLICY crm.OwnDeals ADD FILTER PREDICATE crm.IsOwn([Id]) ON dbo.Deals;
