using Grid.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Tests the limit on the memory of all calls in a simulated heap of 640 MiB, of which 64 MiB are headroom.</summary>
public sealed class CallMemoryTests
{
    private const long MiB = 1 << 20;

    private readonly CallMemoryPool _pool;
    private long _liveBytes = 96 * MiB;
    private long _garbageBytes;
    private int _collections;

    public CallMemoryTests() => _pool = new CallMemoryPool(640 * MiB, Measure);

    [Theory]
    [InlineData(1)]
    [InlineData(8)]
    public void Calls_that_grow_without_end_fail_before_they_hold_much_more_than_half_of_the_free_memory(int count)
    {
        List<Call> running = [.. Enumerable.Range(0, count).Select(_ => new Call(this))];
        long mostBytes = 0;
        while (running.Count > 0)
        {
            running.RemoveAll(static call => !call.TryAllocate(MiB, isLive: true));
            mostBytes = Math.Max(mostBytes, _liveBytes - (96 * MiB));
        }

        // The first half of the headroom is not measured.
        Assert.InRange(mostBytes / MiB, 480 / 3, (480 + 32 + count + 1) / 2);
    }

    [Fact]
    public void Garbage_does_not_count_and_causes_few_collections()
    {
        _liveBytes = 400 * MiB;
        Call call = new(this);
        for (int i = 0; i < 2000; i++)
            Assert.True(call.TryAllocate(MiB, isLive: i < 20));
        Assert.InRange(_collections, 1, 40);
    }

    [Fact]
    public void A_small_call_succeeds_while_a_large_one_is_at_the_limit()
    {
        Call large = new(this);
        for (int i = 0; i < 250; i++)
            Assert.True(large.TryAllocate(MiB, isLive: true));
        Call small = new(this);
        for (int i = 0; i < 20; i++)
            Assert.True(small.TryAllocate(MiB, isLive: true));
        Assert.False(large.TryAllocate(MiB, isLive: true));
    }

    [Fact]
    public void Allocations_that_are_about_to_follow_count_together()
    {
        _pool.Enter();
        _pool.Demand(default, new MemoryUse(0, 150 * MiB));
        _pool.Enter();
        Assert.Throws<CallMemoryException>(() => _pool.Demand(default, new MemoryUse(0, 150 * MiB)));
        _pool.Exit(new MemoryUse(0, 150 * MiB));
        _pool.Demand(default, new MemoryUse(0, 150 * MiB));
    }

    [Fact]
    public void A_full_silo_still_runs_calls_that_fit_in_half_of_the_headroom()
    {
        _liveBytes = 576 * MiB;
        Call call = new(this);
        Assert.True(call.TryAllocate(32 * MiB, isLive: true));
        Assert.False(call.TryAllocate(MiB, isLive: true));
    }

    [Fact]
    public void Only_the_work_of_a_call_is_checked()
    {
        using (new CallMemory().Begin(_pool))
        {
            using (CallMemory.Pause())
                CallMemory.Check(1000 * MiB);
            Assert.Throws<CallMemoryException>(static () => new BytePool(640 * MiB, cpus: 2).Rent(512 << 20));
        }

        CallMemory.Check(1000 * MiB);
    }

    [Fact]
    public void A_primary_refuses_the_reads_whose_replies_do_not_fit()
    {
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 });
        rig.Core.CommandHost = CommandHost.Default with { Memory = _pool };
        rig.Do(Op.Set("large", new string('x', 3 << 20)), Op.Set("small"));
        _liveBytes = 600 * MiB;
        Assert.Equal(
            [OperationStatus.Ok, OperationStatus.Overloaded, OperationStatus.Ok],
            rig.Do(Op.Get("large"), Op.Get("large"), Op.Get("small")).Done.Results.Select(static result => result.Status));
    }

    [Fact]
    public void A_call_fails_and_writes_nothing_if_the_keys_of_other_shards_do_not_fit()
    {
        using ShardedRig shards = new(static (_, key) => key == "large" ? 1 : 0, CommandHost.Default with { Memory = _pool });
        shards.Run("SET", "large", new string('x', 3 << 20));
        _liveBytes = 600 * MiB;
        Assert.StartsWith("-OOM the silo has no memory left for the keys", shards.Run("COPY", "large", "copy"), StringComparison.Ordinal);
        Assert.Equal(":0\r\n", shards.Run("EXISTS", "copy"));
        _liveBytes = 96 * MiB;
        Assert.Equal(":1\r\n", shards.Run("COPY", "large", "copy"));
    }

    private long Measure(bool collects)
    {
        _collections += collects ? 1 : 0;
        _garbageBytes = collects ? 0 : _garbageBytes;
        return _liveBytes + _garbageBytes;
    }

    private sealed class Call
    {
        private readonly CallMemoryTests _heap;
        private MemoryUse _use;
        private long _liveBytes;

        public Call(CallMemoryTests heap)
        {
            _heap = heap;
            heap._pool.Enter();
        }

        /// <returns>False if the call has failed and ended.</returns>
        public bool TryAllocate(long bytes, bool isLive)
        {
            _liveBytes += isLive ? bytes : 0;
            _heap._liveBytes += isLive ? bytes : 0;
            _heap._garbageBytes += isLive ? 0 : bytes;
            MemoryUse next = new(_use.AllocatedBytes + bytes, 0);
            try
            {
                _heap._pool.Demand(_use, next);
                _use = next;
                return true;
            }
            catch (CallMemoryException)
            {
                _heap._pool.Exit(_use);
                _heap._liveBytes -= _liveBytes;
                _heap._garbageBytes += _liveBytes;
                return false;
            }
        }
    }
}
