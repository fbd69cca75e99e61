using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Links;
using Grid.Node.Pairs;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Replication;

/// <summary>Pins the bytes with which silos exchange read leases and reports of reads.</summary>
public sealed class ReadLeaseFormatTests
{
    private const string Grant = "0100000000000000" + "C802000000000000" + "0068E5CF8B010000" + "FDFFFFFFFFFFFFFF"
        + "04000000000000000000000000000000" + "00000000000000000000000000000080";

    private static readonly Acknowledgement Plain = new(3, new CopyName("", Guid.Empty), 1, 2, 9, 8, 0, SentAtMs: 7);

    [Fact]
    public void A_grant_keeps_its_bytes()
    {
        ReadLeaseGrant grant = new(
            FromMs: 1, DurationMs: 712, UnixMs: 1_700_000_000_000, WallAheadMs: -3, Excluded: 4, Evicting: UInt128.One << 127);

        Assert.Equal(Grant, Convert.ToHexString(grant.Write(new byte[ReadLeaseGrant.Length])));
        Assert.Equal(grant, ReadLeaseGrant.Read(Convert.FromHexString(Grant)));
    }

    [Fact]
    public void A_truncated_grant_is_malformed() =>
        Assert.Throws<MalformedException>(static () => ReadLeaseGrant.Read(Convert.FromHexString(Grant[..^2])));

    [Fact]
    public void A_keyspace_keeps_its_bits() => Assert.Equal("42000000000000000000000000014000", $"{KeyspaceBits.Of("orders"):X32}");

    [Fact]
    public void A_set_contains_its_keyspaces_and_few_others()
    {
        string[] members = [.. Enumerable.Range(0, 10).Select(static i => $"member-{i}")];
        UInt128 set = members.Aggregate(UInt128.Zero, static (bits, name) => bits | KeyspaceBits.Of(name));

        Assert.All(members, name => Assert.True(KeyspaceBits.MayContain(set, name)));
        Assert.InRange(Enumerable.Range(0, 10_000).Count(i => KeyspaceBits.MayContain(set, $"other-{i}")), 0, 100);
    }

    [Fact]
    public void A_request_and_a_report_only_extend_the_last_byte_of_an_acknowledgement()
    {
        byte[] plain = Encode(Plain);

        Assert.Equal([.. plain[..^1], 0x80], Encode(Plain with { WantsReadLease = true }));
        Assert.Equal([.. plain[..^1], 0xC0, 2, 5, 6], Encode(Plain with { WantsReadLease = true, Reads = [5, 6] }));
    }

    [Fact]
    public void A_later_acknowledgement_does_not_replace_a_report()
    {
        PairResults read = new();

        PairFrames.ReadAnswer(Encode(Plain with { WantsReadLease = true, Reads = [5, 6] }, Plain with { Offset = 10 }), read);

        Assert.Equal(2, read.Acknowledgements.Length);
        Assert.Equal([5, 6], read.Acknowledgements[0].Reads);
        Assert.True(read.Acknowledgements[0].WantsReadLease);
        Assert.False(read.Acknowledgements[1].WantsReadLease);
    }

    [Fact]
    public void A_report_keeps_its_bytes()
    {
        using ShardCopy copy = new(0, new CopyName("a", Guid.Empty), new PagePool());
        ReadReport report = new();
        report.NoteRead();
        report.TryNoteUse(keyspace: 2, hash: 0x0807060504030201);

        Assert.Equal([1, 2, 1, 2, 3, 4, 5, 6, 7, 8], report.Take(copy.Store));
        Assert.Null(report.Take(copy.Store));
    }

    [Fact]
    public void A_full_report_takes_no_new_key_until_it_is_sent()
    {
        using ShardCopy copy = new(0, new CopyName("a", Guid.Empty), new PagePool());
        ReadReport report = new();
        report.NoteRead();
        for (ulong hash = 0; hash < ReadReport.MaxUses; hash++)
            Assert.True(report.TryNoteUse(keyspace: 1, hash));

        Assert.True(report.TryNoteUse(keyspace: 1, hash: 0));
        Assert.False(report.TryNoteUse(keyspace: 1, ReadReport.MaxUses));
        report.Take(copy.Store);
        Assert.True(report.TryNoteUse(keyspace: 1, ReadReport.MaxUses));
    }

    private static byte[] Encode(params Acknowledgement[] acknowledgements)
    {
        PairResults results = new();
        foreach (Acknowledgement acknowledgement in acknowledgements)
            results.Add(acknowledgement);
        PooledBuffer bytes = PooledBuffer.Rent(1);
        PairFrames.WriteAnswer(results, bytes);
        return bytes.Span.ToArray();
    }
}
