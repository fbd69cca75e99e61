using Grid.Formats.Buffers;
using Grid.Silo;
using Grid.Silo.Copies;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests when a silo collects garbage, and that it never pauses an application that has not asked for it.</summary>
public sealed class FreedMemoryTests : IDisposable
{
    private const int MiB = 1 << 20;

    private readonly FakeTimeProvider _time = new();
    private readonly FakeProcess _process = new();
    private readonly GridProcessOptions _options = new();
    private readonly BytePool _buffers = new(heapBytes: 16L << 30, cpus: 2);
    private readonly PagePool _pages = new();
    private readonly FreedMemory _memory;

    public FreedMemoryTests() =>
        _memory = new FreedMemory(_pages, Options.Create(_options), _time, NullLogger<FreedMemory>.Instance)
        {
            Process = _process,
            Buffers = _buffers,
        };

    public void Dispose() => _memory.Dispose();

    [Theory]
    [InlineData(0, 6)]
    [InlineData(300, 24)]
    public void By_default_only_background_collections_run_and_they_end(int freeHeapMiB, int collections)
    {
        Run(seconds: 60);
        Assert.Equal(0, _process.FullCollections);

        _process.FreeHeapBytes = freeHeapMiB * MiB;
        RemoveData(300 * MiB);
        Run(seconds: 600);

        Assert.Equal(collections, _process.FullCollections);
        Assert.Equal(0, _process.YoungCollections + _process.Compactions);
    }

    [Fact]
    public void A_dropped_backlog_is_collected_at_once_even_just_after_other_collections()
    {
        _pages.Memory.Take(300 * MiB);
        RemoveData(300 * MiB);
        Run(seconds: 30);
        Assert.Equal(6, _process.FullCollections);

        _pages.Memory.Take(-300 * MiB);
        Run(seconds: 6);
        Assert.Equal(12, _process.FullCollections);
        Run(seconds: 600);
        Assert.Equal(12, _process.FullCollections);
    }

    [Fact]
    public void Idle_buffers_are_collected()
    {
        _buffers.Return(_buffers.Rent(16 * MiB));
        Run(seconds: 30);
        Assert.Equal(6, _process.FullCollections);
    }

    [Fact]
    public void No_collection_runs_if_the_application_forbids_it()
    {
        _options.StartGarbageCollections = false;
        RemoveData(300 * MiB);
        Run(seconds: 90);
        Assert.Equal(0, _process.FullCollections + _process.NativeTrims);
    }

    [Fact]
    public void A_busy_process_returns_its_free_native_memory()
    {
        Run(seconds: 60, cpuPercent: 20);
        Assert.Equal(6, _process.NativeTrims);
    }

    [Fact]
    public void An_idle_process_is_compacted_once_after_its_start_a_removal_and_growth()
    {
        _options.CompactHeapWhenIdle = true;
        Run(seconds: 600);
        Assert.Equal(1, _process.Compactions);

        RemoveData(300 * MiB);
        Run(seconds: 10);
        Assert.Equal(2, _process.Compactions);

        _process.ResidentBytes += IdleCompaction.MinGrowthBytes;
        Run(seconds: 600);
        Assert.Equal(3, _process.Compactions);
    }

    [Fact]
    public void Growth_of_mapped_files_causes_no_compaction()
    {
        _options.CompactHeapWhenIdle = true;
        Run(seconds: 60);
        _process.ResidentBytes += 2 * IdleCompaction.MinGrowthBytes;
        _process.MappedFileBytes += 2 * IdleCompaction.MinGrowthBytes;
        Run(seconds: 60);
        Assert.Equal(1, _process.Compactions);
    }

    [Fact]
    public void A_busy_process_is_not_paused()
    {
        _options.CompactHeapWhenIdle = true;
        Run(seconds: 600, cpuPercent: 20);
        Assert.Equal(0, _process.YoungCollections + _process.Compactions);
    }

    [Fact]
    public void A_process_that_is_short_of_CPU_time_is_not_compacted()
    {
        _options.CompactHeapWhenIdle = true;
        _process.YoungPause = TimeSpan.FromMilliseconds(20);
        Run(seconds: 600);
        Assert.Equal(0, _process.Compactions);
        Assert.InRange(_process.YoungCollections, 1, 600 / IdleDetector.IdleSeconds);

        _process.YoungPause = TimeSpan.FromMilliseconds(1);
        Run(seconds: 10);
        Assert.Equal(1, _process.Compactions);
    }

    [Fact]
    public void A_heap_with_many_movable_objects_is_not_compacted()
    {
        _options.CompactHeapWhenIdle = true;
        _process.HeapBytes = 2 * IdleCompaction.MaxMovableBytes;
        Run(seconds: 600);
        Assert.Equal(0, _process.Compactions);
        Assert.Equal(1, _process.FullCollections);
    }

    [Theory]
    [InlineData(IdleCompaction.MaxArrayBytes, 1)]
    [InlineData(2 * IdleCompaction.MaxArrayBytes, 0)]
    public void Large_values_have_their_own_limit(long valueBytes, int compactions)
    {
        _options.CompactHeapWhenIdle = true;
        _pages.Memory.Take(valueBytes);
        _process.HeapBytes += valueBytes;
        _process.ResidentBytes += valueBytes;
        Run(seconds: 600);
        Assert.Equal(compactions, _process.Compactions);
    }

    /// <summary>After a mass expiry, the backlogs keep the values for a while, and background collections then return only some memory.</summary>
    [Fact]
    public void A_compaction_waits_until_the_heap_is_small_enough()
    {
        _options.CompactHeapWhenIdle = true;
        Run(seconds: 60);
        _process.HeapBytes += 300 * MiB;
        _process.ResidentBytes += 300 * MiB;
        RemoveData(300 * MiB);
        Run(seconds: 30);
        Assert.Equal(1, _process.Compactions);

        _process.HeapBytes -= 300 * MiB;
        _process.ResidentBytes -= 220 * MiB;
        Run(seconds: 10);
        Assert.Equal(2, _process.Compactions);
    }

    [Fact]
    public void Repeated_removals_cause_about_one_compaction_per_minute()
    {
        _options.CompactHeapWhenIdle = true;
        for (int i = 0; i < 360; i++)
        {
            RemoveData(10 * MiB);
            Run(seconds: 10);
        }

        Assert.InRange(_process.Compactions, 60, 60 + IdleCompaction.MaxBurst);
    }

    private void RemoveData(long bytes)
    {
        _pages.Memory.Take(bytes);
        _pages.Memory.Drop(bytes);
    }

    private void Run(int seconds, int cpuPercent = 2)
    {
        for (int i = 0; i < seconds; i++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            _process.CpuTime += TimeSpan.FromMilliseconds(10 * cpuPercent);
            _memory.Tick();
        }
    }
}
