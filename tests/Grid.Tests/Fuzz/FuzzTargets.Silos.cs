using System.Buffers.Binary;
using System.Text.Json;
using Grid.Client.Contracts;
using Grid.Client.Hosting;
using Grid.Consensus;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Checksums;
using Grid.Formats.Links;
using Grid.Formats.Mutations;
using Grid.Node.Pairs;
using Grid.Replication.Consensus;
using Grid.Replication.Copies;
using Grid.Replication.Links;
using Grid.Security.OrleansInternals;
using Grid.Silo.Contracts;
using Grid.Streams.Items;
using Grid.Tests.Silo;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Serialization;

namespace Grid.Tests.Fuzz;

/// <content>Targets for messages between silos and for the voters' persistent state.</content>
internal static partial class FuzzTargets
{
    private static Dictionary<string, FuzzTarget> BetweenSilos() => new()
    {
        ["answers of replicas"] = new([PairAnswer()], static input => Expect<MalformedException>(() => PairFrames.ReadAnswer(input, new PairResults()))),
        ["items for replicas"] = new(
            [PairCodec.WriteItems([.. Batches.Index()])],
            static input => Expect<MalformedException>(() => PairCodec.ReadItems(input))),

        // A replica treats an item that no primary would send as a bug, reports it and restarts. Only valid checksums let an input get that
        // far.
        ["links"] = new([Link()], static input => Expect<InvalidOperationException>(() => FollowLink(input))) { AllocatedMax = 16 << 20, Repair = SealItems },
        ["stream deliveries"] = new([Deliveries.Serializer.SerializeToArray(Delivery())], static input => Expect<Exception>(() => Deliveries.Serializer.Deserialize<PooledBatch>(input)?.Withdraw())),
        ["voters' requests"] = new([VoterMessages.Where(static message => message[0] < 64).SelectMany(static message => message).ToArray()], static input => Expect<MalformedException>(() => AskVoter(input))) { Inputs = 5_000 },
        ["voter handshakes"] = new([[0, .. VoterHandshake()], [2, .. Heartbeat()]], SendVoterHandshake),
        ["voters' memories"] = new([VoterMemory()], static input => Expect<NotSupportedException>(() => OpenVoter(input))) { Inputs = 250, Repair = SealMemory },
    };

    private static byte[] PairAnswer()
    {
        AcknowledgeCall reported = new(3, "", Guid.Empty, 1, 2, 3, 4, 5, 6);
        return PairCodec.WriteAnswer([reported, reported with { Shard = 300 }], [7, 200]);
    }

    /// <summary>Returns length-prefixed command stream items: a snapshot, then uncompressed and compressed mutations.</summary>
    private static byte[] Link()
    {
        ReplicaRig rig = new ReplicaRig(pages: Pages).Attach();
        long attach = rig.LastAttach.Attach;
        rig.Core.Copy.Dispose();
        using CommandPacker packer = new(checksums: false);
        PooledBuffer packed = PooledBuffer.Rent(256);
        packer.Pack(ReplicaRig.Encode(6, 2), packed);
        byte[] payload = ReplicaRig.Payload(3), entries = new byte[sizeof(long)];
        entries[0] = 2;
        byte[][] items =
        [
            Bytes(new SyncAnnouncement(5, 3, Compressed: false, PrimaryRig.Lineage, [new EpochStart(1, 1)]) { CommandTraits = LinkTraits.PackedCommands }.ToItem(attach, 0, 1, 0)),
            Item(new LinkItem(LinkItemKind.SnapshotChunk, 0, 1, 1, 0, 5, 0, 0), payload),
            Item(new LinkItem(LinkItemKind.SnapshotEnd, 0, 2, 1, 0, 5, payload.Length, 0), entries),
            Item(new LinkItem(LinkItemKind.Mutations, attach, 1, 1, 3, 1, 4, 2), ReplicaRig.Encode(4, 2)),
            Item(new LinkItem(LinkItemKind.PackedMutations, attach, 2, 1, 5, 1, 6, 2), Bytes(packed)),
            Item(new LinkItem(LinkItemKind.Heartbeat, attach, 3, 1, 7, 7, 0, 0), []),
        ];
        byte[] link = [.. items.SelectMany(static item => (byte[])[.. BitConverter.GetBytes(item.Length), .. item])];
        return FollowLink(link) == 7 ? link : throw new InvalidOperationException("The items are not taken, so damage to them would show nothing.");
    }

    private static byte[] Item(in LinkItem head, byte[] body)
    {
        PooledBuffer item = PooledBuffer.Rent(LinkItem.HeadLength + body.Length);
        head.Write(item);
        item.Write(body);
        LinkItem.Seal(item);
        return Bytes(item);
    }

    /// <returns>The offset up to which the replica applied the input.</returns>
    private static long FollowLink(byte[] input)
    {
        ReplicaRig rig = new ReplicaRig(pages: Pages).Attach();
        try
        {
            foreach (Range item in ItemsOf(input))
                rig.Core.OnCommand(input.AsSpan(item), rig.Now);
            rig.Wait(100);
            return rig.Core.Copy.Applied;
        }
        finally
        {
            rig.Core.Dispose();
            foreach (ShardCopy copy in rig.Installed.Select(static installed => installed.Old).Append(rig.Core.Copy))
                copy.Dispose();
        }
    }

    /// <summary>Returns the ranges of the items. Any bytes after the last complete item count as one more item.</summary>
    private static IEnumerable<Range> ItemsOf(byte[] input)
    {
        for (int at = 0; at < input.Length;)
        {
            int left = input.Length - at - sizeof(int), length = left > 0 ? BinaryPrimitives.ReadInt32LittleEndian(input.AsSpan(at)) : 0;
            int begin = Math.Min(at + sizeof(int), input.Length);
            at = length >= 0 && length <= left ? begin + length : input.Length;
            yield return begin..at;
        }
    }

    private static void SealItems(byte[] input)
    {
        foreach (Range item in ItemsOf(input))
        {
            Span<byte> bytes = input.AsSpan(item);
            if (bytes.Length < LinkItem.HeadLength)
                continue;
            PooledBuffer whole = PooledBuffer.Rent(bytes.Length);
            whole.Write(bytes);
            LinkItem.Seal(whole);
            whole.Span.CopyTo(bytes);
            whole.Release();
        }
    }

    private static PooledBatch Delivery()
    {
        PooledBuffer item = PooledBuffer.Rent(10);
        item.Write("an item"u8);
        return PooledBatch.ToSend(StreamId.Create("space", "key"), 7, [item, item.Retain()]);
    }

    /// <summary>Sends a sequence of requests to a voter, which must be able to encode its replies and its state.</summary>
    private static void AskVoter(byte[] input)
    {
        SpanReader known = new(VoterMessages.First(static message => message[0] == 7));
        VoterSet set = ((InstallRequest)VoterCodec.ReadRequest(ref known)).Next.Set;
        RegisterVoter voter = new(set.Voters[0].Id);
        voter.Handle(voter.Id, set.Cluster, 0, new InstallRequest(new Succession(set, [])));
        PooledBuffer printed = PooledBuffer.Rent(1000);
        SpanReader reader = new(input);
        try
        {
            while (reader.Remaining > 0)
                VoterCodec.Write(printed, voter.Handle(voter.Id, set.Cluster, voter.Set!.Number, VoterCodec.ReadRequest(ref reader)).Answer);
        }
        finally
        {
            foreach (VoterEntry entry in voter.Memory)
                VoterCodec.Write(printed, entry);
            printed.Release();
        }
    }

    private static byte[] VoterHandshake()
    {
        Voter voter = new(new Guid(1, 0, 0, new byte[8]), "10.0.0.1:11111");
        VoterHandshake handshake = new() { ClusterId = "grid", ServiceId = "grid", Voter = voter, Set = VoterSet.First(Guid.Empty, voter) };
        return JsonSerializer.SerializeToUtf8Bytes(handshake, RegisterJson.Default.VoterHandshake);
    }

    private static byte[] Heartbeat()
    {
        PooledBuffer sign = PooledBuffer.Rent(100);
        sign.WriteText("S10.0.0.1:11111:1");
        sign.WriteInt64(5);
        return Bytes(sign);
    }

    private static void SendVoterHandshake(byte[] input)
    {
        VoterHost own = new(null, NullLogger<VoterHost>.Instance);
        using VoterPeers peers = new(own, static () => new VoterHandshake { ClusterId = "grid", ServiceId = "grid", Voter = new Voter(Guid.Empty, "10.0.0.1:11111") });
        PooledBuffer answer = PooledBuffer.Rent(1000);
        if (input.Length > 0 && input[0] != (byte)VoterFrameKind.Vote)
            Expect<MalformedException>(() => peers.AnswerAsync(new VoterFrame(1, (VoterFrameKind)input[0], input[1..]), answer).GetAwaiter().GetResult());
        answer.Release();
        foreach (HostPort received in peers.KnownAddresses)
            ArgumentException.ThrowIfNullOrEmpty(received.Host);
        own.DisposeAsync().AsTask().GetAwaiter().GetResult();
    }

    private static byte[] VoterMemory()
    {
        DirectoryInfo home = Directory.CreateTempSubdirectory("grid-fuzz-");
        using (VoterDisk disk = VoterDisk.Open(home.FullName))
        {
            VoterSet set = VoterSet.First(Guid.Empty, new Voter(disk.Voter.Id, "10.0.0.1:11111"));
            disk.Write([disk.Voter.Handle(disk.Voter.Id, set.Cluster, 0, new InstallRequest(new Succession(set, []))).Entry!]);
            disk.Write([disk.Voter.Handle(disk.Voter.Id, set.Cluster, 1, new PrepareRequest("shard/3", new Ballot(1, 2, 3))).Entry!]);
        }

        byte[] memory = home.EnumerateFiles().Select(static file => File.ReadAllBytes(file.FullName)).MaxBy(static contents => contents.Length)!;
        home.Delete(recursive: true);
        return memory;
    }

    private static void OpenVoter(byte[] input)
    {
        DirectoryInfo home = Directory.CreateTempSubdirectory("grid-fuzz-");
        try
        {
            File.WriteAllBytes(Path.Combine(home.FullName, "voter-a.log"), input);
            VoterDisk.Open(home.FullName).Dispose();

            // The resulting files must be readable again.
            using VoterDisk again = VoterDisk.Open(home.FullName);
            if (again.Damage is { } corruption)
                throw new InvalidOperationException($"It is still corrupt after it was opened: {corruption}.");
        }
        finally
        {
            home.Delete(recursive: true);
        }
    }

    /// <summary>Recomputes the checksums of a voter's state, as far as its frames can be located.</summary>
    private static void SealMemory(byte[] input)
    {
        const int HeaderBytes = 64, FrameBytes = 16;
        if (input.Length < HeaderBytes)
            return;
        Seal(input.AsSpan(0, HeaderBytes));
        for (int at = HeaderBytes; input.Length - at >= FrameBytes + sizeof(ulong) && BinaryPrimitives.ReadInt32LittleEndian(input.AsSpan(at + 4)) is >= 0 and int entry && entry <= input.Length - at - FrameBytes - sizeof(ulong);)
        {
            int end = at + FrameBytes + entry + sizeof(ulong);
            Seal(input.AsSpan(at..end));
            at = end;
        }
    }

    /// <summary>Recomputes the checksum of an RDB file.</summary>
    private static void SealRdb(byte[] input)
    {
        if (input.Length > sizeof(ulong))
            Seal(input);
    }

    /// <summary>Writes the CRC-64 of the preceding bytes into the last eight bytes.</summary>
    private static void Seal(Span<byte> bytes) => BinaryPrimitives.WriteUInt64LittleEndian(bytes[^sizeof(ulong)..], Crc64Jones.Append(0, bytes[..^sizeof(ulong)]));

    private static class Deliveries
    {
        public static readonly Serializer Serializer = new ServiceCollection()
            .AddSerializer(static builder => builder.AddAssembly(typeof(PooledBatch).Assembly).AddAssembly(typeof(PooledBufferCodec).Assembly).AddAssembly(typeof(ClientPreamble).Assembly)).BuildServiceProvider().GetRequiredService<Serializer>();
    }
}
