using System.Buffers;
using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Grid.Client.Contracts;
using Grid.Consensus;
using Grid.Core.Tests.Formats;
using Grid.Core.Tests.Formats.Rdb;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Formats.Snapshots;
using Grid.Formats.Vcs;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Storage;
using Grid.Testing;
using OperationStatus = Grid.Formats.Operations.OperationStatus;

namespace Grid.Tests.Fuzz;

/// <content>The valid inputs from which corrupt ones are derived, and a primary that executes batches.</content>
internal static partial class FuzzTargets
{
    private static readonly PagePool Pages = new();

    private static byte[][] Batches =>
    [
        Bytes(Requests.Build([Op.Set("a", "1"), Op.Get("a"), Op.Add("n", 5), Op.Expire("a", 1000), Op.Delete("a"), Op.Scan("a"), Op.Count(), Op.Clear()])),
        Bytes(Requests.Build([Op.Set("a", "1") with { Keyspace = "other", Condition = WriteCondition.IfAbsent, Flags = OperationFlags.ReturnExisting }, Op.Set("b", "2") with { TimeToLiveMs = 1000 }], number: 1, firstOperation: 1, settledBelow: 1)),
        Bytes(Requests.Build([Op.Changes(), Op.Changes(5, 7, "a")])),
        Bytes(Requests.Build([Op.Add("n", -3)], number: 2, acknowledgedBelow: 2, firstOperation: 7, settledBelow: 5, repeats: true)),
    ];

    private static byte[][] VoterMessages =>
        [.. File.ReadLines(SiblingPath("../../Grid.Core.Tests/Consensus/golden-voters-1.txt"))
            .Select(static line => Convert.FromHexString(line.Split(' ')[1]))];

    private static string SiblingPath(string file, [CallerFilePath] string own = "") => Path.GetFullPath(Path.Combine(Path.GetDirectoryName(own)!, file));

    private static byte[] Bytes(PooledBuffer buffer)
    {
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }

    private static BatchBundle Bundle(byte[][] batches)
    {
        BatchBundle bundle = new(batches.Length, 7);
        foreach (byte[] batch in batches)
        {
            PooledBuffer blob = PooledBuffer.Rent(batch.Length);
            blob.Write(batch);
            bundle.Add(bundle.Count, blob);
        }

        return bundle;
    }

    /// <summary>Executes a batch on a new primary, so that each input is reproducible, and then advances time.</summary>
    private static void Execute(byte[] input)
    {
        using ShardCopy copy = new(0, new CopyName("a", Guid.NewGuid()), Pages) { State = CopyState.Complete, Lineage = PrimaryRig.Lineage };
        PrimaryRig rig = new(new PrimaryOptions { Replicas = 0 }, copy);
        rig.Do(Op.Set("a", "there"));
        Use(input, batch =>
        {
            batch.Retain();
            rig.Execute(batch);
        });
        rig.Do(Op.Set("b", "after"));
        rig.Wait(100);
    }

    private static byte[] Claims => JsonSerializer.SerializeToUtf8Bytes(new { iss = TestIssuer.Name, aud = new[] { "others", TestIssuer.Audience }, sub = "shop", nbf = 0, exp = 1e3 });

    /// <summary>Recomputes the header checksum of the LZ4 frame that follows the envelope.</summary>
    private static void SealFrame(byte[] input)
    {
        const int FlagsAt = 11, HasLength = 8;
        if (input.Length <= FlagsAt || !input.AsSpan().StartsWith("VCS"u8))
            return;
        int flagBytes = (input[FlagsAt] & HasLength) == 0 ? 2 : 2 + sizeof(long);
        if (input.Length > FlagsAt + flagBytes)
            input[FlagsAt + flagBytes] = (byte)(XxHash32.HashToUInt32(input.AsSpan(FlagsAt, flagBytes)) >> 8);
    }

    private static byte[][] Replies()
    {
        PooledBuffer reply = PooledBuffer.Rent(256);
        new ReplyHeader(BatchStatus.Ok, 1, 0, 3).Write(reply);
        new OperationResult { Status = OperationStatus.Ok, HasValue = true, Value = "value"u8, Version = 7, ExpiryUnixMs = 9 }.Write(reply);
        new OperationResult { Status = OperationStatus.NotFound }.Write(reply);
        new OperationResult { Status = OperationStatus.Ok, Number = -1 }.Write(reply);
        return [Bytes(reply), Bytes(ReplyHeader.Refusal(BatchStatus.Overloaded, 1, "Try again."))];
    }

    private static byte[][] ValidPages()
    {
        PooledBuffer scan = PooledBuffer.Rent(256), changes = PooledBuffer.Rent(256);
        ScanPageWriter entries = new(scan, keysOnly: false);
        entries.Add("a"u8, "1"u8, 5, 0);
        entries.Add("b"u8, "2"u8, 6, 7);
        entries.End(9, done: false);
        ChangePageWriter written = new(changes, withValues: true);
        written.Add(new EntryChange { Kind = MutationKind.Set, Version = 5, Key = "a"u8, Value = "1"u8 });
        written.Add(new EntryChange { Kind = MutationKind.Delete, Version = 6, Key = "a"u8 });
        written.End(6, 1, missed: false);
        return [Bytes(scan), Bytes(changes)];
    }

    private static void ReadPages(byte[] input)
    {
        Expect<MalformedException>(() =>
        {
            ScanPageReader scan = new(input);
            while (scan.TryRead(out _, out _, out _, out _))
            {
            }
        });
        ChangePageReader changes = new(input);
        while (changes.TryRead(out _))
        {
        }
    }

    private static byte[] Log()
    {
        Span<byte> log = stackalloc byte[400];
        int length = Mutation.WriteBarrier(log);
        length += Mutation.WriteCreateKeyspace(log[length..], 2, "space");
        length += Mutation.WriteSet(log[length..], 2, "key"u8, "value"u8, 1_800_000_000_000);
        length += Mutation.WriteSet(log[length..], 2, "key"u8, "value"u8, 0, new MutationOrigin(0, 7, 6));
        length += Mutation.WriteDelete(log[length..], 2, "key"u8);
        length += Mutation.WriteExpire(log[length..], 2, "key"u8, 5);
        return log[..length].ToArray();
    }

    private static byte[] MutationFile(SnapshotCodec codec)
    {
        PooledBuffer target = PooledBuffer.Rent(1000);
        using MutationFileWriter writer = new(codec);
        writer.Begin(new MutationFileHead(7, Guid.Empty, new LogPosition(2, 10)), target);
        writer.Write(2, 6, Log(), target);
        writer.End(target);
        return Bytes(target);
    }

    private static byte[][] Sessions()
    {
        SessionTable table = new();
        table.Open(0, 0x0102030405060708, 5, 10);
        table.Record(new MutationOrigin(0, 7, 6), 3, clears: false, 0xAABBCCDD_11223344, 0x1122, -2);
        table.Record(new MutationOrigin(0, 9, 6), 3, clears: true, 0, 0x1123, 5);
        table.Open(1, 9, 1, 11);
        return [.. table.Pack()];
    }

    private static byte[] Zstd()
    {
        ArrayBufferWriter<byte> sink = new();
        using VcsFrameWriter writer = new(sink, VcsStreamKind.Snapshot, VcsCodec.Zstd, checksums: false);
        writer.Write(Samples.Text(3000));
        writer.Finish();
        return sink.WrittenSpan.ToArray();
    }

    private static byte[][] Rdb() =>
    [
        new RdbBytes().Raw(0xFA).String("redis-ver").String("7.2").Raw(0xFE, 0, 0xFB).Lengths(3, 1).Raw(0xFC).Zeros(8).Entry("expires", "value").Key(0, "number").Raw(0xC2, 1, 2, 3, 4)
            .Key(0, "packed").Raw(0xC3).Lengths(6, 14).Raw(1, (byte)'a', (byte)'b', 0xE0, 3, 1).End(checksum: false),
        new RdbBytes("REDIS0017").Key(4, "hash").Length(2).String("f").String("v").String("g").Raw(0xC0, 1).Key(5, "set").Length(1).String("a").Zeros(8)
            .Key(21, "stream").Length(1).String(new byte[16]).String("listpack").Lengths(1, 2, 3, 4, 5, 6, 7, 8).Length(0).Entry("a", "b").End(checksum: false),
    ];

    private static byte[] Frame(byte[] contents)
    {
        PooledBuffer frame = VoterFrame.Begin(7, VoterFrameKind.Vote);
        frame.Write(contents);
        VoterFrame.End(frame);
        return Bytes(frame);
    }
}
