namespace Grid.Formats.Operations;

/// <summary>The codes of the errors that concern a keyspace's backing store. An operation that gets one has had no effect.</summary>
internal static class StoreErrorCodes
{
    /// <summary>The database failed or timed out, or the silo lacks the store's registration.</summary>
    public const string Unavailable = "STOREDOWN";

    /// <summary>Begins the reason of an <see cref="Unavailable"/> that concerns only one row, which a preload therefore skips.</summary>
    public const string UnreadableRow = "its row is unreadable";

    /// <summary>The database rejected the data.</summary>
    public const string Rejected = "STOREREJECTED";

    /// <summary>A keyspace with a store does not support the operation.</summary>
    public const string Unsupported = "STOREUNSUPPORTED";

    /// <summary>The keyspace has no store.</summary>
    public const string Missing = "NOSTORE";
}
