using Grid.Client.Operations;

namespace Grid.Client.Transactions;

/// <summary>A key with its keyspace, compared by value.</summary>
internal readonly record struct EntryName(string Keyspace, byte[] Key)
{
    public static EntryName Of(CallKey key) => new(key.Keyspace, key.Key);

    public bool Equals(EntryName other) => Keyspace == other.Keyspace && Key.AsSpan().SequenceEqual(other.Key);

    public override int GetHashCode()
    {
        HashCode hash = default;
        hash.Add(Keyspace);
        hash.AddBytes(Key);
        return hash.ToHashCode();
    }
}
