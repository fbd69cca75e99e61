using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests the requests without operations: inquiries about a batch, and placeholders for one.</summary>
public sealed class InquiryTests
{
    private readonly PrimaryRig _rig = new();

    [Fact]
    public void An_inquiry_reports_whether_its_batch_has_arrived_and_consumes_no_number()
    {
        Assert.Equal(BatchStatus.ResendFrom, Ask(number: 1, epoch: 1));
        Assert.Equal(BatchStatus.ResendFrom, Ask(number: 2, epoch: 1));
        Assert.Equal(BatchStatus.Ok, _rig.DoInOrder(1, Op.Set("k", "1")).Done.Status);
        Assert.Equal(BatchStatus.Indeterminate, Ask(number: 1, epoch: 1));
        Assert.Equal(BatchStatus.EpochChanged, Ask(number: 1, epoch: 2));
    }

    [Fact]
    public void A_placeholder_fills_a_gap_and_changes_nothing()
    {
        Ticket second = _rig.DoInOrder(2, Op.Add("c", 1));
        Assert.Equal(BatchStatus.Ok, _rig.Execute(EmptyRequests.PlaceholderFor(Batch(number: 1, epoch: 1).Span)).Done.Status);
        Assert.Equal(BatchStatus.Ok, second.Done.Status);
        Assert.Equal("1", _rig.Do(Op.Get("c")).Done.Only.Value);
    }

    [Fact]
    public void An_inquiry_keeps_its_bytes()
    {
        PooledBuffer batch = PooledBuffer.Rent(RequestHeader.Length);
        new RequestHeader(2, 7, 5, 3, 4, 1000, WriteDurability.Persisted, Committed: true) { FirstOperation = 9 }.Write(batch);
        Assert.Equal(
            "0100000002000000070000000000000000000000000000000300000000000000" +
            "0500000000000000E80300000000000000000000000000000000000000000000",
            Convert.ToHexString(EmptyRequests.InquiryAbout(batch.Span).Span));
    }

    private static PooledBuffer Batch(long number, long epoch) => Requests.Build([Op.Add("c", 5)], client: 7, number: number, epoch: epoch);

    private BatchStatus Ask(long number, long epoch) => _rig.Execute(EmptyRequests.InquiryAbout(Batch(number, epoch).Span)).Done.Status;
}
