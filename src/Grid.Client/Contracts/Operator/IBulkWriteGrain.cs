namespace Grid.Client.Contracts.Operator;

/// <summary>A command that can overwrite many entries, or discard or hold back queued work, with ordinary writes.</summary>
internal enum BulkWrite
{
    Import,
    Restore,
    SkipEvent,
    RewindSubscription,
    RemoveSubscription,
    RetireGrainType,
    CancelJob,
    RemoveRecurringJob,
    PauseQueue,
}

/// <summary>Records bulk writes in the audit log. The grain key is 0.</summary>
[Alias("Grid.IBulkWriteGrain")]
internal interface IBulkWriteGrain : IGrainWithIntegerKey
{
    [Alias("AnnounceBulkWrite")]
    Task AnnounceBulkWriteAsync(BulkWrite kind);
}
