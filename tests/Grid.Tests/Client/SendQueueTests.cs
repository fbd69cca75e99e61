using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests which batch takes a direct read that has come back to its pipeline.</summary>
public sealed class SendQueueTests
{
    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 1)]
    public void A_returned_read_joins_the_batch_before_it_unless_that_is_repeated(bool repeats, int operationsInFirstBatch)
    {
        SimulatedCluster cluster = new(seed: 1);
        PipelineState state = new(cluster.Dispatcher, new BatchAddress(Shard: 0, ShardCount: 3, Client: 1));
        Operation get = new() { Kind = OperationKind.Get, Key = "a"u8, Number = 1 };
        Batch? earlier = null;
        state.CopyTo(ref earlier, new Unanswered(), index: 0, get);
        state.Requeue(earlier, repeats, mayBeApplied: repeats);

        state.Queue.Insert(new Unanswered(), index: 0, get, number: 2);
        Assert.Equal(operationsInFirstBatch, state.Queue.Head!.Count);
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
