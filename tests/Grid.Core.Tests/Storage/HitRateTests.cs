using System.Runtime.InteropServices;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Compares the hit rate of the evicting cache with that of a cache that tracks usage exactly.</summary>
public sealed class HitRateTests
{
    private const int Room = 5000;
    private const int Keys = 5 * Room;
    private const int Reads = 200_000;
    private const int ScanEvery = 25_000;
    private const int ScanKeys = 4000;

    /// <summary>All keys of a shard share the lowest bits of their hashes.</summary>
    private const int ShardCount = 64;

    private static readonly int[] Alone = Load(scans: false);
    private static readonly int[] WithScans = Load(scans: true);

    [Theory]
    [InlineData(EvictionPolicy.LeastRecentlyUsed, false, 0.005)]
    [InlineData(EvictionPolicy.LeastRecentlyUsed, true, 0.005)]
    [InlineData(EvictionPolicy.LeastFrequentlyUsed, false, 0.025)]
    [InlineData(EvictionPolicy.LeastFrequentlyUsed, true, 0.03)]
    public void Hits_are_nearly_as_many_as_with_an_exact_list(EvictionPolicy policy, bool scans, double margin)
    {
        int[] load = scans ? WithScans : Alone;
        double hits = Hits(policy, load), exact = HitsOfExactList(policy, load);
        Assert.True(hits > exact - margin, $"{hits:P2}, by an exact list {exact:P2}");
    }

    /// <summary>Keys that are read once must not evict frequently read keys.</summary>
    [Fact]
    public void Scans_count_less_under_least_frequently_used_eviction()
    {
        double frequent = Hits(EvictionPolicy.LeastFrequentlyUsed, WithScans), recent = HitsOfExactList(EvictionPolicy.LeastRecentlyUsed, WithScans);
        Assert.True(frequent > recent + 0.04, $"{frequent:P2}, least recently used by an exact list {recent:P2}");
    }

    private static double Hits(EvictionPolicy policy, int[] load)
    {
        using ShardStore store = new(new PagePool());
        Keyspace keyspace = store.GetOrCreate(0, "cache");
        keyspace.TrackUses(policy);
        ulong version = 0;
        return Run(load, read =>
        {
            byte[] key = BitConverter.GetBytes(read);
            ulong hash = KeyHash.Compute(key);
            if (keyspace.TryGet(key, hash, 1, out _))
            {
                keyspace.Touch(hash);
                return true;
            }

            while (keyspace.Entries >= Room)
            {
                Assert.True(keyspace.TryFindVictim(policy, hash, 1, out ReadOnlySpan<byte> victim, out ulong gone));
                Assert.True(keyspace.Delete(victim, gone, ++version));
            }

            keyspace.Set(key, hash, key, 0, ++version);
            keyspace.TouchWritten(hash);
            keyspace.Uses!.Decay(1.0 / keyspace.Entries);
            return false;
        });
    }

    /// <summary>Returns the hit rate of an exact policy. Frequency covers the whole history, which is optimal for a steady load.</summary>
    private static double HitsOfExactList(EvictionPolicy policy, int[] load)
    {
        PriorityQueue<int, (int Uses, int Last)> byUse = new();
        Dictionary<int, (int Uses, int Last)> uses = [];
        HashSet<int> there = [];
        int now = 0;
        return Run(load, read =>
        {
            uses[read] = (policy == EvictionPolicy.LeastFrequentlyUsed ? uses.GetValueOrDefault(read).Uses + 1 : 0, ++now);
            if (there.Contains(read))
                return true;

            // Requeue an entry that was used after it was enqueued.
            while (there.Count == Room)
            {
                byUse.TryDequeue(out int least, out (int, int) known);
                if (uses[least] == known)
                    there.Remove(least);
                else
                    byUse.Enqueue(least, uses[least]);
            }

            there.Add(read);
            byUse.Enqueue(read, uses[read]);
            return false;
        });
    }

    /// <summary>Returns the hit rate in the second half of the load, excluding scans.</summary>
    private static double Run(int[] load, Func<int, bool> read)
    {
        int hits = 0, counted = 0;
        for (int i = 0; i < load.Length; i++)
        {
            bool isHit = read(load[i]);
            if (i < load.Length / 2 || load[i] < 0)
                continue;
            counted++;
            hits += isHit ? 1 : 0;
        }

        return (double)hits / counted;
    }

    /// <summary>Generates Zipf-distributed reads with occasional scans. Scanned keys are negative and are read only once.</summary>
    private static int[] Load(bool scans)
    {
        Random random = new(7);
        int[] ofShard = KeysOfShard(0, 1, Keys), scanned = KeysOfShard(-1, -1, Reads / ScanEvery * ScanKeys);
        double[] upTo = new double[Keys];
        double sum = 0;
        for (int i = 0; i < Keys; i++)
            upTo[i] = sum += Math.Pow(i + 1, -0.9);
        List<int> load = [];
        for (int i = 1; i <= Reads; i++)
        {
            int place = Array.BinarySearch(upTo, random.NextDouble() * sum);
            load.Add(ofShard[Math.Min(place < 0 ? ~place : place, Keys - 1)]);
            if (scans && i % ScanEvery == 0)
                load.AddRange(scanned.AsSpan(((i / ScanEvery) - 1) * ScanKeys, ScanKeys));
        }

        return [.. load];
    }

    private static int[] KeysOfShard(int first, int step, int count)
    {
        int[] keys = new int[count];
        int found = 0;
        for (int key = first; found < count; key += step)
        {
            if (KeyHash.Compute(MemoryMarshal.AsBytes(new ReadOnlySpan<int>(in key))) % ShardCount == 0)
                keys[found++] = key;
        }

        return keys;
    }
}
