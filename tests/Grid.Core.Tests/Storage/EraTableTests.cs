using Grid.Storage;
using Grid.Storage.Eviction;
using Xunit;

namespace Grid.Core.Tests.Storage;

/// <summary>Tests that one byte per cell dates a use, however many eras follow it.</summary>
public sealed class EraTableTests
{
    [Fact]
    public void A_use_never_appears_older_than_it_is_and_keeps_most_of_its_age_in_a_busy_shard()
    {
        const int Seconds = 100, WritesPerSecond = 500;
        UseClock clock = new();
        KeyUsageTracker uses = new(EvictionPolicy.LeastRecentlyUsed, entries: 10_000, clock);
        ulong hot = KeyHash.Compute("hot"u8);
        List<(ulong Hash, long UsedAt)> keys = [];
        for (int ms = 0; ms < Seconds * 1000; ms += 1000 / WritesPerSecond)
        {
            clock.AdvanceTo(ms);
            if (ms % 1000 == 0)
            {
                keys.Add((KeyHash.Compute(BitConverter.GetBytes(ms)), clock.Now));
                uses.Touch(keys[^1].Hash);
            }

            // Each of these writes ends an era.
            uses.NoteWritten(hot, entries: 1);
        }

        Assert.All(keys, key => Assert.InRange(uses.LastUseOf(key.Hash), key.UsedAt, key.UsedAt + ((clock.Now - key.UsedAt) / 5)));
    }
}
