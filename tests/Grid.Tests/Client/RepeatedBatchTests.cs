using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;
using Grid.Formats.Ordering;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how a pipeline treats a batch that it sends again.</summary>
public sealed class RepeatedBatchTests
{
    private readonly PipelineState _state =
        new(new SimulatedCluster(seed: 1).Dispatcher, new BatchAddress(Shard: 0, ShardCount: 3, Client: 1));

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 1)]
    public void A_returned_read_joins_the_batch_before_it_unless_that_is_repeated(bool repeats, int operationsInFirstBatch)
    {
        Operation get = new() { Kind = OperationKind.Get, Key = "a"u8, Number = 1 };
        Batch? earlier = null;
        _state.CopyTo(ref earlier, new Unanswered(), index: 0, get);
        _state.Requeue(earlier, repeats, mayBeApplied: repeats);

        _state.Queue.Insert(new Unanswered(), index: 0, get, number: 2);
        Assert.Equal(operationsInFirstBatch, _state.Queue.Head!.Count);
    }

    [Fact]
    public void A_call_on_several_shards_still_waits_for_a_write_that_has_timed_out()
    {
        Operation set = new() { Kind = OperationKind.Set, Keyspace = "k"u8, Key = "a"u8, Value = "1"u8, Number = 1 };
        Batch? batch = null;
        _state.CopyTo(ref batch, new Unanswered(), index: 0, set);
        _state.Window.Add(batch!);
        batch!.Entries[0] = default;
        batch.Repeats = true;
        batch.Address(epoch: 1, acknowledgedBelow: 1, settledBelow: 1, timeoutMs: 1);

        EarlierOperations earlier = new(_state, new WriteParking(_state, unresolved: null!, static () => { }));
        Assert.True(earlier.Conflict([new ShardFootprint(Slot: 0, Footprint.Of(set))], awaitsReads: false));
    }

    private sealed class Unanswered : PendingOperation
    {
        public Unanswered() => Describe("k", OperationKind.Get, state: null);

        public override bool Accept(int index, int shard, in OperationResult result) => throw new NotSupportedException();

        public override bool Fail(int index, Exception error) => throw new NotSupportedException();

        public override void Signal() => throw new NotSupportedException();

        protected override void SetCancelled(OperationCanceledException error) => throw new NotSupportedException();
    }
}
