using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Transactions;
using Xunit;

namespace Grid.Core.Tests.Formats;

/// <summary>Fixes the bytes of the records of backing stores, which journals and snapshots keep across versions.</summary>
public sealed class StoreRecordTests
{
    private const string MarkKey = "73746F72652D6D61726B3A0200000000100000";
    private const string MarkValue = "014433221180D095FFBC3104726F7773016B";

    [Fact]
    public void A_mark_has_its_documented_bytes()
    {
        PooledBuffer value = PooledBuffer.Rent(64);
        new UnsavedMark { Lineage = 0x11223344, SinceMs = 1_700_000_000_000, Keyspace = "rows"u8, Key = "k"u8 }.Write(value);
        Assert.Equal(MarkValue, Convert.ToHexString(value.Span));
        Assert.Equal(MarkKey, Convert.ToHexString(UnsavedMark.WriteKey(new byte[UnsavedMark.KeyLength], EntryVersion.Pack(1, 2))));
        value.Release();

        UnsavedMark read = UnsavedMark.Read(Convert.FromHexString(MarkValue));
        Assert.Equal((0x11223344u, 1_700_000_000_000), (read.Lineage, read.SinceMs));
        Assert.True(read.Keyspace.SequenceEqual("rows"u8) && read.Key.SequenceEqual("k"u8));
        Assert.True(UnsavedMark.TryReadKey(Convert.FromHexString(MarkKey), out ulong id));
        Assert.Equal(EntryVersion.Pack(1, 2), id);
    }

    [Fact]
    public void A_history_follows_the_bytes_that_version_0_4_reads()
    {
        const string History =
            "01" + "0500000000000000" + "020000000000000003" + "010161" + "00" + "01000600000000000000" + "01070000000000000008";
        RowHistory expected = new()
        {
            HasOriginal = true,
            OldestVersion = 5,
            Sent = new(2, 3),
            Original = [0x61],
            Steps = [new(null, 6)],
            Calls = [new(7, 8)],
        };
        UnsavedMark mark = UnsavedMark.Read(Convert.FromHexString(MarkValue + History));
        Assert.Equivalent(expected.Steps, mark.History!.Steps);
        PooledBuffer value = PooledBuffer.Rent(64);
        mark.Write(value);
        expected.Write(value);
        Assert.Equal(MarkValue + History + History, Convert.ToHexString(value.Span));
        value.Release();
    }

    [Fact]
    public void A_pending_commit_ends_its_history()
    {
        const string Commit = "02" + "0900000000000000" + "0161" + "01" + "0500000000000000" + "01" + "03" + "0400000000000000";
        const string History = "06" + "0000000000000000" + "000000000000000000" + "00000000" + "1E" + Commit;
        UnsavedMark mark = UnsavedMark.Read(Convert.FromHexString(MarkValue + History));
        PendingCommit commit = PendingCommit.Read(mark.History!.Commit);
        Assert.Equal((new TransactionId(2, 9), new PreparedPart(3, 4)), (commit.Id, Assert.Single(commit.Decision.Parts)));
        PooledBuffer value = PooledBuffer.Rent(64);
        (mark.History with { Commit = commit.Encode() }).Write(value);
        Assert.Equal(History, Convert.ToHexString(value.Span));
        value.Release();
    }

    [Fact]
    public void A_fence_record_of_version_0_4_voids_the_earlier_histories() => Assert.Equal(
        new StoreFenceRecord(new(0x0102, 0), default, HistoriesFrom: 9),
        StoreFenceRecord.Read(Convert.FromHexString("0201000000000000"), version: 9));

    [Fact]
    public void A_mark_of_a_later_version_is_not_misread() =>
        Assert.Throws<MalformedException>(static () => UnsavedMark.Read(Convert.FromHexString("02" + MarkValue[2..])));

    [Fact]
    public void A_conflict_has_its_documented_bytes()
    {
        const string Bytes = "05" + "016B" + "0165" + "027B7D";
        StoreConflict conflict = StoreConflict.Read(Convert.FromHexString(Bytes), out ReadOnlySpan<byte> value);
        PooledBuffer record = PooledBuffer.Rent(8);
        conflict.Write(record, value);
        Assert.Equal((5, "e", Bytes), (conflict.SinceMs, conflict.Error, Convert.ToHexString(record.Span)));
        Assert.Equal("store-conflict:rows 1f"u8.ToArray(), StoreConflict.KeyOf("rows", 31));
        record.Release();
    }

    [Fact]
    public void A_fence_record_has_its_documented_bytes()
    {
        PooledBuffer value = PooledBuffer.Rent(8);
        StoreFenceRecord record = new(Sent: new(0x0102, 3), Confirmed: new(0x0102, 2), HistoriesFrom: 7);
        record.Write(value);
        Assert.Equal("020100000000000003" + "020100000000000002" + "0700000000000000", Convert.ToHexString(value.Span));
        Assert.Equal(record, StoreFenceRecord.Read(value.Span, version: 9));
        Assert.Equal("store-fence:rows"u8.ToArray(), StoreFenceRecord.KeyOf("rows"));
        value.Release();
    }
}
