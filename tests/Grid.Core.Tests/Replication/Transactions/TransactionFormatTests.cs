using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Xunit;

namespace Grid.Core.Tests.Replication.Transactions;

/// <summary>Holds the golden bytes of the records and messages of transactions. Never change them.</summary>
public sealed class TransactionFormatTests
{
    private static readonly TransactionId Id = new(300, EntryVersion.Pack(epoch: 2, offset: 5));

    private readonly PooledBuffer _written = PooledBuffer.Rent(64);

    [Fact]
    public void A_key_has_its_golden_bytes()
    {
        byte[] golden = Bytes("02 2C010000 0500000000200000");
        Assert.Equal(golden, Id.WriteKey(new byte[TransactionId.KeyLength], TransactionRecordKind.Decision));
        Assert.True(TransactionId.TryReadKey(golden, out TransactionRecordKind kind, out TransactionId id));
        Assert.Equal((TransactionRecordKind.Decision, "300:2:5"), (kind, id.ToString()));
    }

    [Fact]
    public void A_prepare_record_has_its_golden_bytes()
    {
        byte[] golden = Bytes("01 03 0102000000000000 05 026B730172 04 02000177");
        PrepareRecord record = PrepareRecord.Read(golden);
        Assert.Equal((true, 3, 0x201L), (record.IsPersisted, record.Round, record.StartedMs));
        Assert.Equal(("026B730172", "02000177"), (Convert.ToHexString(record.Reads), Convert.ToHexString(record.Changes)));
        record.Write(_written);
        Assert.Equal(golden, _written.Span);
    }

    [Fact]
    public void A_decision_record_has_its_golden_bytes()
    {
        byte[] golden = Bytes("00 0102000000000000 02 01 0900000000100000 AC02 0700000000300000");
        DecisionRecord record = DecisionRecord.Read(golden);
        Assert.Equal((false, 0x201L), (record.IsPersisted, record.StartedMs));
        Assert.Equal([new PreparedPart(1, EntryVersion.Pack(1, 9)), new PreparedPart(300, EntryVersion.Pack(3, 7))], record.Parts);
        record.Write(_written);
        Assert.Equal(golden, _written.Span);
        Assert.Throws<MalformedException>(() => DecisionRecord.Read(golden.AsSpan(..^9)));
    }

    [Fact]
    public void A_message_has_its_golden_bytes()
    {
        byte[] golden = Bytes("03 AC02 0500000000200000 03 07 02 0102000000000000 AABB");
        TransactionMessage message = TransactionMessage.Read(golden);
        Assert.Equal((TransactionMessageKind.Prepare, Id, TransactionFlags.Exclusive | TransactionFlags.Persisted), (message.Kind, message.Id, message.Flags));
        Assert.Equal((7, 2, 0x201UL, "AABB"), (message.Sender, message.Round, message.Argument, Convert.ToHexString(message.Body)));
        message.Write(_written);
        Assert.Equal(golden, _written.Span);
        Assert.Equal(
            "Fetch Fetched Prepare Vote Validate Validated Conflict Misrouted Rejected Commit Resolved Abort",
            string.Join(' ', Enumerable.Range(1, 12).Select(static kind => (TransactionMessageKind)kind)));
    }

    private static byte[] Bytes(string hex) => Convert.FromHexString(hex.Replace(" ", "", StringComparison.Ordinal));
}
