namespace Grid.Formats.Operations;

/// <summary>The keys that an operation may read or write. A command carries the value in its two lowest flag bits.</summary>
internal enum OperationScope : byte
{
    /// <summary>Only the operation's own key.</summary>
    Key = 0,

    /// <summary>Any key of the operation's keyspace.</summary>
    Keyspace = 1,

    /// <summary>Any key of any keyspace.</summary>
    Shard = 2,

    /// <summary>
    /// Keys of several shards. The client has no other operation in flight that conflicts with it, so the shard need not order it.
    /// </summary>
    Independent = 3,
}
