namespace Grid.Storage.Records;

/// <summary>Reports a keyspace's expired entries, and its hashes with expired fields, to a sink.</summary>
internal readonly struct ExpiryWalk(Keyspace keyspace, KeyspaceContents contents, long nowMs, IExpiredSink sink) : IRecordVisitor
{
    /// <summary>Continues the keyspace's walk within a budget of slots. Returns whether the walk has reached its end.</summary>
    public static bool Continue(Keyspace keyspace, long nowMs, ref int budget, IExpiredSink sink)
    {
        if (keyspace.Contents is not { MayHaveExpiries: true } contents)
            return true;
        if (sink.Skips(keyspace))
            return true;
        var walk = new ExpiryWalk(keyspace, contents, nowMs, sink);
        return contents.Heap.WalkExpired(nowMs, ref budget, ref walk);
    }

    public long FirstExpiryOf(Record collection) => contents.FirstExpiryOf(collection);

    public bool Visit(Record record)
    {
        if (contents.HasExpired(new EntryView(record), nowMs))
            return sink.OnExpired(keyspace, record.Key, record.Version);
        sink.OnFieldsExpired(keyspace, record.Key);
        return true;
    }
}
