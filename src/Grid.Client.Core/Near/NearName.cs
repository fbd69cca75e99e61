using System.IO.Hashing;

namespace Grid.Client.Near;

/// <summary>A keyspace's name, with the seed for the hashes of its keys.</summary>
internal readonly record struct NearName(string Name, long Seed)
{
    public int HashOf(ReadOnlySpan<byte> key) => (int)XxHash3.HashToUInt64(key, Seed);
}
