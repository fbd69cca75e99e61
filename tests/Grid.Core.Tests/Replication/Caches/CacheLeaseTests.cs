using Grid.Core.Tests.Replication.Rigs;
using Grid.Core.Tests.Replication.Transactions;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Caches;
using Xunit;

namespace Grid.Core.Tests.Replication.Caches;

/// <summary>Tests for how long the holders of cache leases can delay a primary, and its limits for them.</summary>
public sealed class CacheLeaseTests
{
    private static readonly PrimaryOptions Options = new()
    {
        Replicas = 0,
        MinInSync = 0,
        LeasedCaches = new HashSet<string> { TestHolder.Keyspace },
    };

    private readonly PrimaryRig _rig = new(Options);

    [Fact]
    public void A_write_waits_only_for_the_holders_of_its_key()
    {
        TestHolder first = new TestHolder(_rig, 1).Join(), second = new TestHolder(_rig, 2).Join();
        Assert.True(first.Fill("a") && second.Fill("b"));
        Assert.False(_rig.Do(Op.Set("c")).IsWaiting);

        Ticket write = _rig.Do(Op.Set("a"));
        Assert.True(write.IsWaiting);
        Assert.True(second.Request.IsWaiting);
        Assert.Single(first.Grant.Slots);
        first.Renew();
        Assert.False(write.IsWaiting);
        Assert.False(_rig.Do(Op.Set("a")).IsWaiting);
    }

    [Fact]
    public void A_dead_holder_delays_one_write_for_at_most_a_lease_and_is_barred()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        Assert.True(holder.Fill("a") && holder.Fill("b"));
        Ticket write = _rig.Do(Op.Set("a"));
        _rig.Wait(CacheLease.MaxDurationMs - 50);
        Assert.True(write.IsWaiting);
        _rig.Wait(50);
        Assert.False(write.IsWaiting);
        Assert.False(_rig.Do(Op.Set("b")).IsWaiting);
        Assert.Equal("web-1?", Assert.Single(_rig.Events, static reported => reported.What == PrimaryEvent.CacheHolderBarred).Silo);

        holder.Send();
        Assert.Equal(0, holder.Grant.Session);
        Assert.InRange(holder.Grant.BarredMs, 9000, 10_000);
        _rig.Wait(10_000);
        holder.Renew();
        holder.Renew();
        Assert.True(holder.Fill("a"));
    }

    [Fact]
    public void A_holder_that_renews_without_acknowledging_cannot_extend_the_wait()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        holder.Fill("a");
        Ticket write = _rig.Do(Op.Set("a"));
        for (int passedMs = 0; passedMs < CacheLease.MaxDurationMs; passedMs += 50)
        {
            holder.Send();
            _rig.Wait(50);
        }

        Assert.False(write.IsWaiting);
    }

    [Fact]
    public void Each_further_delay_doubles_the_bar_up_to_a_limit()
    {
        HolderBars bars = new();
        Assert.Equal([10, 20, 40, 80, 160, 160], Enumerable.Range(0, 6).Select(i => bars.Add(1, 10, nowMs: 200L * i)));
        Assert.Equal(10, bars.Add(1, 10, nowMs: 5000));
    }

    [Theory]
    [InlineData(400)]
    [InlineData(900)]
    public void A_pause_of_the_primary_bars_no_holder(int pauseMs)
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        holder.Fill("a");
        _rig.Do(Op.Set("a"));
        _rig.Wait(50);
        _rig.PassTime(pauseMs);
        _rig.Wait(50);
        holder.Renew();
        holder.StayFor(500);
        Assert.DoesNotContain(_rig.Events, static reported => reported.What == PrimaryEvent.CacheHolderBarred);
        Assert.True(holder.Fill("a"));
    }

    [Fact]
    public void A_holder_that_has_returned_its_lease_delays_nothing()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        holder.Fill("a");
        holder.Send(isFinal: true);
        Assert.False(_rig.Do(Op.Set("a")).IsWaiting);
        Assert.Empty(_rig.Core.Caches.Holders);
    }

    [Fact]
    public void A_holder_whose_lease_has_lapsed_delays_nothing_and_learns_what_it_has_missed()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        int session = _rig.Core.Caches.Holders[0].Session;
        holder.Fill("a");
        _rig.Wait(2000);
        Assert.False(_rig.Do(Op.Set("a")).IsWaiting);
        holder.Renew();
        Assert.Equal(session, holder.Grant.Session);
        Assert.Single(holder.Grant.Slots);

        _rig.Wait(10_000);
        Assert.Empty(_rig.Core.Caches.Holders);
    }

    [Fact]
    public void A_key_that_is_written_often_is_not_cached_until_it_has_cooled_down()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        _rig.Do(Op.Set("hot"), Op.Set("hot"), Op.Set("hot"), Op.Set("calm"));
        Assert.False(holder.Fill("hot"));
        Assert.True(holder.Fill("calm"));
        holder.StayFor(1000);
        Assert.True(holder.Fill("hot"));
    }

    [Fact]
    public void Holders_and_their_invalidations_have_limits()
    {
        TestHolder[] holders = [.. Enumerable.Range(1, CacheMarks.MaxHolders).Select(client => new TestHolder(_rig, (ulong)client).Join())];
        TestHolder surplus = new(_rig, 1000);
        surplus.Send();
        Assert.Equal(0, surplus.Grant.Session);

        string[] keys = [.. Enumerable.Range(0, 2 * CacheHolder.MaxInvalidations).Select(static key => $"{key}")];
        Assert.All(keys, key => Assert.True(holders[^1].Fill(key)));
        Ticket writes = _rig.Do([.. keys.Select(static key => Op.Set(key))]);
        Assert.True(writes.IsWaiting);
        Assert.InRange(holders[^1].Grant.Slots.Length, 1, CacheHolder.MaxInvalidations);
        Assert.Contains(CacheLease.AllSlots, holders[^1].Grant.Slots);
        holders[^1].Renew();
        Assert.False(writes.IsWaiting);
    }

    [Fact]
    public void A_clear_names_its_keyspace_unless_the_holder_must_drop_everything()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        _rig.Do(Op.Set("a"));
        string[] keys = [.. Enumerable.Range(0, 2 * CacheHolder.MaxInvalidations).Select(static key => $"{key}")];
        Assert.All(keys, key => Assert.True(holder.Fill(key)));
        _rig.Do(Op.Clear());
        Assert.Equal([CacheLease.AllSlots], holder.Grant.Slots);
        Assert.Equal([CacheLease.SeedOf(TestHolder.Keyspace, holder.Grant.Seed)], holder.Grant.Cleared);

        holder.Renew();
        holder.Fill("a");
        _rig.Do([.. keys.Select(static key => Op.Set(key)), Op.Clear()]);
        Assert.Contains(CacheLease.AllSlots, holder.Grant.Slots);
        Assert.Empty(holder.Grant.Cleared);
    }

    [Fact]
    public void A_renewal_that_arrives_after_the_final_request_starts_no_session()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        holder.Send(isFinal: true);
        holder.Send();
        Assert.Empty(_rig.Core.Caches.Holders);
    }

    [Fact]
    public void A_collection_is_not_cached_because_its_fields_can_expire()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        _rig.Do(ShardGroup.Command("HSET", "hash", "field", "value"));
        Assert.False(holder.Fill("hash", OperationKind.Peek));
        Assert.True(holder.Fill("absent", OperationKind.Peek));
    }

    [Fact]
    public void A_request_cannot_be_used_as_a_poll_for_changes()
    {
        Ticket polls = _rig.Do(Op.Changes(), Op.Changes() with { Flags = CacheLease.RequestFlags });
        Assert.Equal(BatchStatus.Malformed, polls.Done.Status);
    }

    [Fact]
    public void A_client_without_the_permission_gets_no_session()
    {
        TestHolder holder = new(_rig, 1);
        holder.Send(isPermitted: false);
        Assert.Equal((long)CacheAccess.Denied, holder.Request.Done.Only.Number);
        Assert.False(holder.Fill("a"));
        Assert.Empty(_rig.Core.Caches.Holders);
    }

    [Fact]
    public void A_write_after_the_setting_is_removed_waits_until_the_holders_have_dropped_the_keyspace()
    {
        TestHolder holder = new TestHolder(_rig, 1).Join();
        holder.Fill("a");
        _rig.Core.Reconfigure(Options with { LeasedCaches = null }, _rig.Now);
        _rig.Wait(50);
        Ticket write = _rig.Do(Op.Set("a"));
        Assert.True(write.IsWaiting);
        Assert.Equal([CacheLease.AllSlots], holder.Grant.Slots);
        holder.Renew();
        Assert.False(write.IsWaiting);
        Assert.Equal(0, _rig.Do(Op.Get("a")).Done.Only.Number);
    }
}
