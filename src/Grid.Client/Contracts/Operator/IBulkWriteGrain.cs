namespace Grid.Client.Contracts.Operator;

/// <summary>A command that can overwrite many entries with ordinary writes.</summary>
internal enum BulkWrite
{
    Import,
    Restore,
}

/// <summary>Records bulk writes in the audit log. The grain key is 0. Silos before version 0.5.0 lack this interface.</summary>
[Alias("Grid.IBulkWriteGrain")]
internal interface IBulkWriteGrain : IGrainWithIntegerKey
{
    [Alias("AnnounceBulkWrite")]
    Task AnnounceBulkWriteAsync(BulkWrite kind);
}
