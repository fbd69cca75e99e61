using Grid.Replication.Primary;
using Grid.Silo;
using Grid.Silo.Copies;
using Grid.Silo.Hosting;
using Grid.Storage;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests the parsing of limits.</summary>
public sealed class KeyspaceLimitsTests
{
    [Theory]
    [InlineData("", 0L)]
    [InlineData("0", 0L)]
    [InlineData("16777216", 16L << 20)]
    [InlineData("8GiB", 8L << 30)]
    [InlineData("1.5 gib", 3L << 29)]
    [InlineData("80%", 800L)]
    [InlineData("100 %", 1000L)]
    [InlineData("101%", null)]
    [InlineData("0%", null)]
    [InlineData("8GB", null)]
    [InlineData("1MiB", null)]
    [InlineData("-8GiB", null)]
    [InlineData("much", null)]
    public void Amounts_of_memory_are_read_as_people_write_them(string text, long? bytes) => Assert.Equal(bytes, MemoryAmount.Parse(text, 1000));

    [Fact]
    public void A_keyspace_name_may_contain_colons_and_each_error_names_its_key()
    {
        SectionReader reader = new(new ConfigurationBuilder().AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["Grid:MemoryMax"] = "plenty",
            ["Grid:Keyspaces:shop:pages:BytesMax"] = "67108864",
            ["Grid:Keyspaces:shop:pages:Eviction"] = "leastrecentlyused",
            ["Grid:Keyspaces:shop:EntriesMax"] = "64000",
            ["Grid:Keyspaces:carts:BytesMax"] = "5",
            ["Grid:Keyspaces:carts:Evicts"] = "true",
            ["Grid:Keyspaces:carts:EntriesMax"] = "some",
            ["Grid:Keyspaces:orders"] = "100",
        }).Build());
        GridOptions options = reader.Read("Grid", new GridOptions());
        Assert.Equal(new KeyspaceLimits { BytesMax = 64 << 20, Eviction = EvictionPolicy.LeastRecentlyUsed }, options.Keyspaces["shop:pages"]);
        Assert.Equal(new KeyspaceLimits { EntriesMax = 64_000 }, options.Keyspaces["shop"]);
        Assert.Equal(["Grid:Keyspaces:carts:Evicts is not a Grid setting and has no effect."], reader.Warnings);
        Assert.Equal(
            ["Grid:Keyspaces:carts:BytesMax is 5; it must be 1048576 or more (or 0).", "Grid:Keyspaces:carts:EntriesMax is 'some'; a whole number is expected.", "Grid:Keyspaces:orders is '100'; a section with the limits of a keyspace is expected.", "Grid:MemoryMax is 'plenty'; an amount like 8GiB, 16MiB or more, or a share like 80% is expected."],
            reader.Errors.Order(StringComparer.Ordinal));
    }

    [Fact]
    public void Primaries_get_the_full_limit_and_a_change_leaves_the_previous_settings_unchanged()
    {
        GridSettings settings = new(Options.Create(new GridOptions { ShardCount = 64, Keyspaces = { ["carts"] = new() { EntriesMax = 65 } } }));
        GridOptions before = settings.Current;
        KeyspaceBounds bounds = before.ToPrimaryOptions().Keyspaces["carts"];
        Assert.Equal((65, long.MaxValue, EvictionPolicy.None), (bounds.EntriesMax, bounds.BytesMax, bounds.Eviction));
        Assert.Empty(settings.Change(static options => options.Keyspaces["carts"].EntriesMax = 6400));
        Assert.Equal((65, 6400), (before.Keyspaces["carts"].EntriesMax, settings.Current.Keyspaces["carts"].EntriesMax));
        Assert.Single(settings.Change(static options => options.Keyspaces["carts"].BytesMax = -1));
    }

    [Fact]
    public void Backlogs_are_as_configured_without_a_memory_limit_and_take_at_most_an_eighth_of_one()
    {
        GridOptions options = new() { ShardCount = 64 };
        Assert.Equal((0, options.BacklogBytesMax), (options.MemoryBytesMax, options.ToReplicaOptions().BacklogBytesMax));
        options.MemoryMax = "512MiB";
        Assert.Equal((512 << 20, 1 << 20), (options.MemoryBytesMax, options.ToPrimaryOptions().BacklogBytesMax));
        options.MemoryMax = "1TiB";
        Assert.Equal(options.BacklogBytesMax, options.ToPrimaryOptions().BacklogBytesMax);
        options.MaxBacklogMemory = "128MiB";
        Assert.Equal((2 << 20, new(128 << 20, 16 << 20)), (options.ToPrimaryOptions().BacklogBytesMax, options.ToPrimaryOptions().BacklogBudget));
        Assert.Equal((2 << 20, new(128 << 20, 16 << 20)), (options.ToReplicaOptions().BacklogBytesMax, options.ToReplicaOptions().BacklogBudget));
    }

    [Fact]
    public void A_silo_warns_once_before_it_is_full_and_again_after_memory_was_freed()
    {
        PagePool pages = new();
        using MemoryWarning warning = new(pages, TimeProvider.System, NullLogger<MemoryWarning>.Instance);
        pages.Memory.BytesMax = 1000;
        foreach ((int bytes, bool reported) in ((int, bool)[])[(890, false), (20, true), (80, false), (-150, false), (100, false), (-200, false), (200, true)])
        {
            pages.Memory.Take(bytes);
            Assert.Equal(reported, warning.Poll());
        }
    }

    /// <summary>The condition is reported once, and memory becomes available again after a few checks.</summary>
    [Fact]
    public void A_process_that_is_out_of_memory_has_a_limit_until_memory_is_available()
    {
        PagePool pages = new();
        using MemoryWarning warning = new(pages, TimeProvider.System, NullLogger<MemoryWarning>.Instance);
        pages.Memory.Take(1000);
        pages.Memory.NoteExhausted();
        Assert.Equal((MemoryPressure.Full, 1000), (pages.Memory.Pressure, pages.Memory.LimitBytes));
        Assert.True(warning.Poll());
        for (int polls = 1; pages.Memory.IsExhausted; polls++)
        {
            Assert.True(polls < 10);
            Assert.False(warning.Poll());
        }

        Assert.Equal((MemoryPressure.None, 0), (pages.Memory.Pressure, pages.Memory.LimitBytes));
    }

    [Fact]
    public void A_heap_that_the_application_has_taken_causes_no_eviction()
    {
        MemoryBudget memory = new() { BytesMax = 5000, IsHeapTaken = true };
        memory.Take(1000);

        memory.NoteExhausted();

        Assert.Equal((MemoryPressure.None, 5000), (memory.Pressure, memory.LimitBytes));
    }
}
