using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Node.Time;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Silo.Shards;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests how the shard record of a local primary is updated and monitored.</summary>
public sealed class PrimaryRecordTests : IDisposable
{
    private readonly ShardServices _services = new();
    private readonly NotedTurns _turns = new();
    private readonly ShardPrimary _primary = new PrimaryRig().Core;
    private readonly PrimaryRecord _record;

    public PrimaryRecordTests() => _record = new PrimaryRecord(_primary, _turns, _services.Records, _services.Store(Known), _services.Reports, TimeProvider.System) { PollMs = int.MaxValue };

    private ShardRecord Known => _primary.Record;

    public void Dispose() => _services.Dispose();

    [Fact]
    public async Task Each_change_follows_the_previous_one_until_another_writer_wins()
    {
        ShardRecord first = With("b"), second = With("c"), other = Known.WithPrimary(new CopyName("d", Guid.NewGuid()), Known.Epoch + 1, [], Guid.NewGuid());
        await _record.WriteAsync(first);
        await _record.WriteAsync(second);
        Assert.Equal([(RecordOutcome.Written, first), (RecordOutcome.Written, second)], _turns.Reported.Cast<(RecordOutcome, ShardRecord)>());

        _services.Store(other);
        await _record.WriteAsync(first);
        (RecordOutcome outcome, ShardRecord found) = ((RecordOutcome, ShardRecord))_turns.Reported[^1]!;
        Assert.Equal((RecordOutcome.Conflict, other.Nonce), (outcome, found.Nonce));
    }

    [Fact]
    public async Task A_record_that_the_store_has_lost_is_restored_and_changes_continue()
    {
        _services.Witness.PrimaryEpoch = Known.Epoch;
        _services.Storage.Value = null;
        await _record.PollWhenDueAsync();
        Assert.Null(_services.Storage.Value);

        NoticeLoss();
        await _record.PollWhenDueAsync();
        Assert.Equal(Known.Nonce, (await _services.Records.ReadAsync(Known.Shard))!.Record.Nonce);
        ShardRecord next = With("b");
        await _record.WriteAsync(next);
        Assert.Equal((RecordOutcome.Written, next), Assert.Single(_turns.Reported));
    }

    [Fact]
    public async Task A_primary_that_the_record_does_not_name_any_more_steps_down()
    {
        _services.Store(Known.WithPrimary(new CopyName("d", Guid.NewGuid()), Known.Epoch + 1, [], Guid.NewGuid()));
        NoticeLoss();
        await _record.PollWhenDueAsync();
        Assert.Contains("has another primary", Assert.IsType<string>(Assert.Single(_turns.Reported)));
    }

    /// <summary>Reports a loss after the start of the term, as measured by a millisecond clock.</summary>
    private void NoticeLoss()
    {
        long began = TimeProvider.System.Now.MonotonicMs;
        SpinWait.SpinUntil(() => TimeProvider.System.Now.MonotonicMs > began);
        _services.Records.NoteLost(EventSeverity.Error, null, "the store was emptied");
    }

    private ShardRecord With(string silo) => Known.WithInSync([Known.Primary!.Value, new CopyName(silo, Guid.NewGuid())], Guid.NewGuid());
}
