using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Answers the gets and peeks of one keyspace from cached entries, which a proof or a lease keeps current. Thread-safe.</summary>
/// <param name="near">The entries for <see cref="ReadMode.Local"/>, or null if the client has none.</param>
/// <param name="leases">The leased entries, or null if the client has none.</param>
/// <param name="keyspace">The keyspace.</param>
internal sealed class CachedReads(NearKeyspace? near, LeasedCache? leases, string keyspace)
{
    private LeasedKeyspace? _leased;

    /// <summary>Whether a primary has offered leases for the keyspace.</summary>
    public bool IsLeased => FindLeased() is not null;

    /// <summary>Answers a get or peek. Returns false if the caller must use a copy of the shard.</summary>
    /// <param name="kind">Get or Peek.</param>
    /// <param name="key">The key.</param>
    /// <param name="stalenessMs">The maximum staleness, or 0 for a linearizable read.</param>
    /// <param name="reader">Converts the entry.</param>
    /// <param name="state">State for the reader.</param>
    /// <param name="result">The result.</param>
    /// <exception cref="GridSerializationException">The value cannot be deserialized.</exception>
    public bool TryRead<T>(OperationKind kind, ReadOnlySpan<byte> key, int stalenessMs, ResultReader<T> reader, object? state, out T result)
    {
        if (Find(kind, key, stalenessMs) is not { } entry)
        {
            result = default!;
            return false;
        }

        CountHit(entry);
        result = NearRead.Convert(entry.Shard.Leased is null ? near!.Cache.Store : leases!.Store, entry, kind, reader, state);
        return true;
    }

    /// <summary>Answers a get without decoding anything. Returns false if the caller must use <see cref="TryRead"/>.</summary>
    /// <param name="key">The key.</param>
    /// <param name="stalenessMs">The maximum staleness, or 0 for a linearizable read.</param>
    /// <param name="form">The encoding of the value.</param>
    /// <param name="value">The object from <see cref="NearRead.ReadShared"/>, or null if the key does not exist.</param>
    public bool TryGetShared(ReadOnlySpan<byte> key, int stalenessMs, object form, out object? value)
    {
        NearEntry? entry = Find(OperationKind.Get, key, stalenessMs);
        value = entry?.DecodedBy(form);
        if (value is null && entry is not { IsFound: false })
            return false;
        CountHit(entry!);
        return true;
    }

    /// <summary>Answers a linearizable get for a caller that needs no conversion. Returns false if it must start a call.</summary>
    public bool TryGet(scoped ReadOnlySpan<byte> key, out OperationResult result)
    {
        NearEntry? entry = Find(OperationKind.Get, key, stalenessMs: 0);
        result = entry is null ? default : entry.ToResult(OperationKind.Get);
        if (entry is not null)
            CountHit(entry);
        return entry is not null;
    }

    private NearEntry? Find(OperationKind kind, ReadOnlySpan<byte> key, int stalenessMs) =>
        near?.Find(kind, key, stalenessMs) ?? (FindLeased() is { } leased ? leases!.Find(leased, kind, key) : null);

    private void CountHit(NearEntry entry)
    {
        if (entry.Shard.Leased is { } leased)
            leases!.CountHit(leased);
        else
            near!.Cache.CountHit();
    }

    private LeasedKeyspace? FindLeased()
    {
        if (_leased is { IsRetired: false } known)
            return known;
        return leases is { IsInUse: true } && leases.FindKeyspace(keyspace) is { } offered ? _leased = offered : null;
    }
}
