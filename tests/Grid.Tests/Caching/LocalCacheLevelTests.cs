using CsCheck;
using Grid.Caching.Hybrid;
using Xunit;

namespace Grid.Tests.Caching;

/// <summary>Tests a node's local cache under concurrent writes, with loads and changes in any order.</summary>
public sealed class LocalCacheLevelTests
{
    private static readonly string[] Keys = ["a", "b", "c"];

    /// <summary>A hit skips the lookups of its tags while the revision stays the same.</summary>
    [Fact]
    public void Only_an_invalidation_changes_the_revision()
    {
        using LocalCacheLevel<int> level = new(1000, TimeProvider.System);
        level.SetWatching(true);
        long first = level.Revision;
        level.Put("a", level.Begin("a"), 1, version: 1, size: 1, TimeSpan.FromMinutes(1));
        Assert.Equal(first, level.Revision);
        level.OnChanged("a", version: 2);
        long second = level.Revision;
        level.Clear();
        Assert.Distinct([first, second, level.Revision]);
    }

    [Fact]
    public void A_write_that_is_not_cached_still_removes_the_previous_value()
    {
        using LocalCacheLevel<int> level = new(1000, TimeProvider.System);
        level.SetWatching(true);
        level.Put("a", level.Begin("a"), 1, version: 1, size: 1, TimeSpan.FromMinutes(1));
        LocalCacheLevel<int>.Stamp before = level.Begin("a");

        // The watch reports the first write during the second one.
        level.OnChanged("a", version: 1);
        level.Put("a", before, 2, version: 2, size: 1, TimeSpan.FromMinutes(1));
        Assert.False(level.TryGet("a", out _));
    }

    /// <summary>After all change notifications have arrived, no stale value remains, however late a load completes.</summary>
    [Fact]
    public void No_stale_value_survives_its_change_notification() => Gen.UInt.Sample(
        seed =>
        {
            Random random = new((int)seed);
            using LocalCacheLevel<ulong> level = new(1000, TimeProvider.System);
            level.SetWatching(true);
            Dictionary<string, ulong> grid = Keys.ToDictionary(static key => key, static _ => 1ul);
            Queue<(string Key, ulong Version)> untold = new();
            List<(string Key, LocalCacheLevel<ulong>.Stamp Before, ulong Version)> loads = [];
            ulong version = 1;
            for (int i = 0; i < 300; i++)
            {
                string key = Keys[random.Next(Keys.Length)];
                switch (random.Next(5))
                {
                    case 0:
                        LocalCacheLevel<ulong>.Stamp before = level.Begin(key);
                        untold.Enqueue((key, grid[key] = ++version));
                        if (random.Next(2) == 0)
                            loads.Add((key, before, version));
                        break;
                    case 1:
                        loads.Add((key, level.Begin(key), grid[key]));
                        break;
                    case 2 when loads.Count > 0:
                        int place = random.Next(loads.Count);
                        level.Put(loads[place].Key, loads[place].Before, loads[place].Version, loads[place].Version, 1, TimeSpan.FromMinutes(1));
                        loads.RemoveAt(place);
                        break;
                    case 3 when random.Next(20) == 0:
                        level.Clear();
                        break;
                    default:
                        if (untold.TryDequeue(out (string Key, ulong Version) reported))
                            level.OnChanged(reported.Key, reported.Version);
                        break;
                }
            }

            foreach ((string key, ulong changed) in untold)
                level.OnChanged(key, changed);
            foreach ((string key, LocalCacheLevel<ulong>.Stamp before, ulong read) in loads)
                level.Put(key, before, read, read, 1, TimeSpan.FromMinutes(1));
            foreach (string key in Keys)
                Assert.True(!level.TryGet(key, out ulong kept) || kept == grid[key], $"{key} is {kept}, and {grid[key]} in the grid.");
        },
        iter: 3000);

    [Fact]
    public void A_local_write_survives_its_own_change_notification()
    {
        using LocalCacheLevel<string> level = new(1000, TimeProvider.System);
        level.SetWatching(true);
        LocalCacheLevel<string>.Stamp before = level.Begin("a");
        level.OnChanged("a", 7);
        level.Put("a", before, "new", 7, 1, TimeSpan.FromMinutes(1));
        level.OnChanged("a", 7);
        Assert.True(level.TryGet("a", out string? kept) && kept == "new");
        level.OnChanged("a", 8);
        Assert.False(level.TryGet("a", out _));
    }

    [Fact]
    public void Nothing_is_cached_without_change_notifications()
    {
        using LocalCacheLevel<string> level = new(1000, TimeProvider.System);
        level.Put("a", level.Begin("a"), "old", 1, 1, TimeSpan.FromMinutes(1));
        Assert.False(level.TryGet("a", out _));
        level.SetWatching(true);
        LocalCacheLevel<string>.Stamp before = level.Begin("a");
        level.SetWatching(false);
        level.SetWatching(true);
        level.Put("a", before, "old", 1, 1, TimeSpan.FromMinutes(1));
        Assert.False(level.TryGet("a", out _));
    }
}
