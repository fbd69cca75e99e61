namespace Grid.Storage;

/// <content>The keys that concurrent readers must not trust.</content>
public sealed partial class ShardStore
{
    private volatile WriteLocks _writeLocks = new();

    /// <summary>The write locks of the store's latest primary. Thread-safe.</summary>
    internal WriteLocks WriteLocks
    {
        get => _writeLocks;
        set => _writeLocks = value;
    }
}
