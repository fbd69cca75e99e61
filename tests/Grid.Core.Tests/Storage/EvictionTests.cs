using CsCheck;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests which entries are chosen for eviction.</summary>
public sealed class EvictionTests
{
    public static TheoryData<EvictionPolicy> Policies => [EvictionPolicy.LeastRecentlyUsed, EvictionPolicy.LeastFrequentlyUsed, EvictionPolicy.SoonestToExpire];

    [Theory]
    [MemberData(nameof(Policies))]
    public void After_any_history_the_victim_exists_and_is_evictable(EvictionPolicy policy) => Gen.UInt.Sample(
        seed =>
        {
            Random random = new((int)seed);
            using StoreModel model = new();
            Keyspace keyspace = model.Keyspace(0);
            keyspace.TrackUses(policy);
            for (int i = 0; i < 3000; i++)
            {
                ModelKey key = new(0, $"key:{random.Next(random.Next(2) == 0 ? 20 : 1500)}");
                ulong hash = KeyHash.Compute(key.Bytes);
                switch (random.Next(6))
                {
                    case 0 or 1 or 2:
                        model.Set(key, new byte[random.Next(100)], random.Next(2) * (model.Now + random.Next(-500, 500)));
                        keyspace.TouchWritten(hash);
                        break;
                    case 3:
                        keyspace.Touch(hash);
                        break;
                    default:
                        bool found = keyspace.TryFindVictim(policy, hash, model.Now, out ReadOnlySpan<byte> victim, out ulong gone);
                        Assert.True(found || model.Expected.Keys.All(there => there == key) || policy == EvictionPolicy.SoonestToExpire);
                        if (!found)
                            break;
                        Assert.Equal(KeyHash.Compute(victim), gone);
                        Assert.NotEqual(hash, gone);
                        Assert.True(policy != EvictionPolicy.SoonestToExpire || model.Expected[ModelKey.Of(0, victim)].Expiry != 0);
                        model.Delete(ModelKey.Of(0, victim));
                        break;
                }
            }

            model.CheckEverything();
        },
        iter: 20,
        threads: 1);

    /// <summary>A write is rejected if no victim is found.</summary>
    [Fact]
    public void The_few_that_expire_are_found_among_many_that_do_not()
    {
        const int Rarity = 500;
        using StoreModel model = new();
        for (int i = 0; i < 20 * Rarity; i++)
            model.Set(new ModelKey(0, $"{i}"), [], i % Rarity == 0 ? model.Now + 1000 + i : 0);
        for (int i = 0; i < 20; i++)
        {
            Assert.True(model.Keyspace(0).TryFindVictim(EvictionPolicy.SoonestToExpire, 0, model.Now, out ReadOnlySpan<byte> key, out _), $"{20 - i} are left");
            model.Delete(ModelKey.Of(0, key));
        }

        Assert.False(model.Keyspace(0).TryFindVictim(EvictionPolicy.SoonestToExpire, 0, model.Now, out _, out _));
    }

    [Fact]
    public void The_victim_is_chosen_by_policy_and_age()
    {
        using StoreModel model = new();
        Keyspace keyspace = model.Keyspace(0);
        for (int i = 0; i < 6; i++)
            model.Set(new ModelKey(0, $"{i}"), [], i == 3 ? 0 : model.Now + 100 - i);
        Assert.Equal("5", Victim(EvictionPolicy.SoonestToExpire));

        // Without usage information, the oldest entry is evicted.
        Assert.Equal("0", Victim(EvictionPolicy.LeastRecentlyUsed));
        keyspace.TrackUses(EvictionPolicy.LeastRecentlyUsed);
        foreach (int i in (int[])[0, 1, 3, 4, 5])
            keyspace.Touch(KeyHash.Compute(new ModelKey(0, $"{i}").Bytes));
        Assert.Equal("2", Victim(EvictionPolicy.LeastRecentlyUsed));
        keyspace.TrackUses(EvictionPolicy.LeastFrequentlyUsed);
        for (int i = 0; i < 12; i++)
            keyspace.Touch(KeyHash.Compute(new ModelKey(0, $"{i % 6}").Bytes));
        foreach (int i in (int[])[0, 1, 2, 3, 5])
            keyspace.Touch(KeyHash.Compute(new ModelKey(0, $"{i}").Bytes));
        Assert.Equal("4", Victim(EvictionPolicy.LeastFrequentlyUsed));

        // Expired entries are evicted first, regardless of their usage.
        model.Now += 95;
        Assert.Equal("5", Victim(EvictionPolicy.LeastFrequentlyUsed));

        string Victim(EvictionPolicy policy) => keyspace.TryFindVictim(policy, 0, model.Now, out ReadOnlySpan<byte> key, out _) ? ModelKey.Of(0, key).Key : "none";
    }
}
