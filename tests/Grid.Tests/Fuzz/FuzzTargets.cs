using System.Buffers;
using System.IO.Pipelines;
using System.Text;
using Grid.Client.Contracts;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Client.Security;
using Grid.Consensus;
using Grid.Core.Tests.Formats;
using Grid.Core.Tests.Formats.Rdb;
using Grid.Core.Tests.Formats.Snapshots;
using Grid.Core.Tests.Formats.Vcs;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats;
using Grid.Formats.Aof;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;
using Grid.Formats.Rdb;
using Grid.Formats.Snapshots;
using Grid.Formats.Vcs;
using Grid.Replication.Consensus;
using Grid.Replication.Sessions;
using Grid.Security;
using Grid.Security.OrleansInternals;
using Grid.Security.Users;
using Grid.Server.Backups;
using Grid.Testing;
using Grid.Tests.Security;
using Grid.Tests.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Fuzz;

/// <summary>The fuzz targets, one for each parser in Grid.</summary>
internal static partial class FuzzTargets
{
    private const string Client = "0123456789abcdef";
    private const int PieceBytes = 500;

    private static readonly Serializer Serializer = new ServiceCollection()
        .AddSerializer(static builder => builder.AddAssembly(typeof(BatchBundle).Assembly)).BuildServiceProvider().GetRequiredService<Serializer>();

    private static readonly TargetRules Rules = FrameGuardTests.Rules();
    private static readonly KnownUser Reader = new(new UserRecord { Name = "reader", Grants = ["ks=read"] });
    private static readonly TestIssuer Issuer = new();
    private static readonly TokenValidator Tokens = new(TestIssuer.KeySet(Issuer), TestIssuer.Name, TestIssuer.Audience, TimeProvider.System);
    private static readonly TestIssuer Curve = new(isCurve: true);
    private static readonly TokenValidator CurveTokens =
        new(TestIssuer.KeySet(Curve), TestIssuer.Name, TestIssuer.Audience, new FakeTimeProvider(DateTimeOffset.UnixEpoch));

    /// <summary>All targets, by name.</summary>
    public static IReadOnlyDictionary<string, FuzzTarget> All { get; } = new[] { Payloads(), BetweenSilos(), Texts(), RespPort() }.SelectMany(static targets => targets).ToDictionary();

    private static Dictionary<string, FuzzTarget> Payloads() => new()
    {
        ["logins"] = new([LoginFrame.Login("anna", "secret"), LoginFrame.Login("", new string('x', 900)), LoginFrame.Answer(LoginAnswer.Refused, "no")], ReadLogin),
        ["messages"] = new([[1, 2, 3, .. FrameGuardTests.Message("sys.client", Client, "grid-front", 1 << 16), .. FrameGuardTests.Message("sys.client", Client + "+o", "grid-keyspace", 1 << 16)]], ReadMessages),
        ["bundles"] = new([Serializer.SerializeToArray(Bundle(Batches)), Serializer.SerializeToArray(Bundle([]))], ReadBundle),
        ["request frames"] = new([FrameTests.Encode(Batches)], ReadFrames),
        ["handshakes"] = new([new Handshake(Handshake.CurrentVersion, false, "S127.0.0.1:11111:1").ToBytes()], static input => Expect<InvalidDataException>(() => Handshake.ReadAsync(Pipe(input), CancellationToken.None).AsTask().GetAwaiter().GetResult())),
        ["rights"] = new(Batches, static input => Use(input, static batch => CheckedBatch.Refuse(Reader, batch, out _))),
        ["batches"] = new(Batches, Execute) { Inputs = 2_000, AllocatedMax = 16 << 20 },
        ["replies"] = new(Replies(), static input => Expect<MalformedException>(() => Answer.Read(input))),
        ["pages"] = new(ValidPages(), static input => Expect<MalformedException>(() => ReadPages(input))),
        ["mutations"] = new([Log()], static input => Expect<MalformedException>(() => ReadMutations(input))),
        ["mutation files"] = new([MutationFile(SnapshotCodec.None), MutationFile(SnapshotCodec.Lz4), MutationFile(SnapshotCodec.Zstd)], static input => Expect<PayloadException>(() => ReadMutationFile(input))),
        ["sessions"] = new(Sessions(), static input => Expect<MalformedException>(() => new SessionTable().Load(input))) { AllocatedMax = 32 << 20 },
        ["snapshots"] = new([.. new[] { SnapshotCodec.None, SnapshotCodec.Lz4, SnapshotCodec.Zstd }.Select(static codec => SnapshotTesting.Payload(SnapshotTesting.Entries(30, seed: 1, valueMax: 40), codec, checksums: false))], ReadSnapshot) { Repair = SealFrame },
        ["frames"] = new([VcsTesting.Frame(Samples.Text(3000)), VcsTesting.Frame(Samples.Mixed(3000), VcsStreamKind.Commands), Zstd()], ReadFrame) { AllocatedMax = 16 << 20, Repair = SealFrame },
        ["rdb"] = new(Rdb(), static input => Expect<PayloadException>(() => ReadRdb(input))),
        ["rdb collections"] = new(RdbCollections(), static input => Expect<PayloadException>(() => ReadRdbCollections(input))),
        ["dump payloads"] = new(DumpedValues(), Restore) { Inputs = 5_000, AllocatedMax = 64 << 20 },
        ["pieces"] = new(Pieces(), LoadPiece) { Inputs = 5_000, AllocatedMax = 64 << 20 },
        ["edits"] = new([[1, 2, 1, 107, 1, 118, 2, 0, 1, 119, 3, 1, 2]], static input => Expect<MalformedException>(() => new EditedItems(true).Apply(input))),
        ["logs of redis"] = new(["#TS:1\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$0\r\n\r\n$6\r\na\r\nb*1\r\n"u8.ToArray()], static input => Expect<PayloadException>(() => ReadAof(input))),
        ["journals"] = new([JournalFiles.Newest], JournalFiles.Read) { Inputs = 2_000, AllocatedMax = 64 << 20, Repair = JournalFiles.Repair },
        ["bases"] = new([JournalFiles.Base], JournalFiles.ReadBase) { Inputs = 2_000, AllocatedMax = 64 << 20, Repair = SealRdb },
        ["voters"] = new(VoterMessages, static input => Expect<MalformedException>(() => ReadVoter(input))),
        ["voters' frames"] = new([Frame(VoterMessages[0]), [.. Frame(VoterMessages[1]), .. Frame([])]], ReadVoterFrames),
        ["backups"] = new([File.ReadAllBytes(SiblingPath("../Server/Backups/Format1/backup-000002.json"))], static input => Expect<BackupException>(() => ManifestText.Read(Encoding.UTF8.GetString(input), "backup-000002.json"))) { Inputs = 10_000 },
        ["tokens"] = new([Encoding.ASCII.GetBytes(Issuer.Issue("shop"))], static input => Tokens.ValidateAsync(Encoding.UTF8.GetString(input)).Wait()) { Inputs = 5_000 },
        ["claims of tokens"] = new([Claims], static input => CurveTokens.ValidateAsync(Curve.Issue(input)).Wait()) { Inputs = 500 },
        ["issuers' keys"] = new([Encoding.ASCII.GetBytes(TestIssuer.KeySet(Issuer, new TestIssuer(isCurve: true)))], static input => Expect<InvalidDataException>(() => IssuerKeys.Parse(Encoding.UTF8.GetString(input)))) { Inputs = 2_000 },
        ["settings"] = new(["127.0.0.1:30000,[::1]:30001;cluster=a;service=b"u8.ToArray(), "orders*=read,write"u8.ToArray(), "*=all"u8.ToArray()], ReadSettings),
    };

    private static void Expect<T>(Action read)
        where T : Exception
    {
        try
        {
            read();
        }
        catch (T)
        {
            // This is the declared exception.
        }
    }

    private static void Use(byte[] input, Action<PooledBuffer> use)
    {
        PooledBuffer buffer = PooledBuffer.Rent(Math.Max(input.Length, 1));
        buffer.Write(input);
        use(buffer);
        buffer.Release();
    }

    private static PipeReader Pipe(byte[] input) => PipeReader.Create(new ReadOnlySequence<byte>(input));

    private static void ReadLogin(byte[] input)
    {
        Expect<InvalidDataException>(() => LoginFrame.ReadLoginAsync(Pipe(input), CancellationToken.None).AsTask().GetAwaiter().GetResult());
        Expect<InvalidDataException>(() => LoginFrame.ReadAnswerAsync(Pipe(input), CancellationToken.None).AsTask().GetAwaiter().GetResult());
    }

    private static void ReadMessages(byte[] input) => Expect<InvalidOperationException>(() =>
    {
        GatewayReader reader = new(Pipe(input), 3, SiloAddress.Zero, new FrameGuard(new Caller("user", Client), Rules, static _ => { }));
        reader.AdvanceTo(reader.ReadAsync().AsTask().GetAwaiter().GetResult().Buffer.End);
    });

    /// <summary>Accepts any exception, because Orleans detects most of the corruption and throws many exception types.</summary>
    private static void ReadBundle(byte[] input) => Expect<Exception>(() => Serializer.Deserialize<BatchBundle>(input)?.ReleaseReceived());

    private static void ReadFrames(byte[] input) => Expect<InvalidDataException>(() =>
    {
        using FrameReader reader = new(FrameTests.Split(input, 50), Grid.Transport.Frames.Frame.MaxRequestBytes);
        while (reader.TryRead(out Frame frame))
            Assert.True(frame.Payload.Length < input.Length);
    });

    private static void ReadMutations(ReadOnlySpan<byte> log)
    {
        while (!log.IsEmpty)
            log = log[Mutation.Read(log).Length..];
    }

    private static void ReadMutationFile(byte[] input)
    {
        using MutationFileReader reader = new(static (in mutation, at) => { });
        foreach (byte[] piece in input.Chunk(PieceBytes))
            reader.Feed(piece);
        reader.Complete();
    }

    private static void ReadSnapshot(byte[] input) => Expect<PayloadException>(() =>
    {
        using SnapshotReader reader = new(new SnapshotIgnorer(), new SnapshotReaderOptions { RawBytesMax = 1 << 20, ValueBytesMax = 1 << 16 });
        foreach (byte[] piece in input.Chunk(PieceBytes))
            reader.Feed(piece);
        reader.Complete();
    });

    private static void ReadFrame(byte[] input)
    {
        foreach (VcsStreamKind kind in new[] { VcsStreamKind.Snapshot, VcsStreamKind.Commands })
        {
            Expect<PayloadException>(() =>
            {
                using VcsFrameReader reader = new(kind, new VcsReaderOptions { OutputBytesMax = 1 << 20, VerifyChecksums = false });
                ReadOnlySpan<byte> left = input;
                while (reader.Read(ref left, out _) == VcsReadStatus.Produced)
                {
                }

                reader.ValidateEnd(left);
            });
        }
    }

    private static void ReadRdb(byte[] input)
    {
        using RdbReader reader = new(new RdbIgnorer(), new RdbReaderOptions { ValueBytesMax = 1 << 20 });
        foreach (byte[] piece in input.Chunk(PieceBytes))
            reader.Feed(piece);
        reader.Complete();
    }

    private static void ReadAof(ReadOnlySpan<byte> input)
    {
        AofReader reader = new(argumentBytesMax: 1 << 20, commandBytesMax: 1 << 20);
        while (reader.TryRead(ref input))
        {
        }
    }

    private static void ReadVoter(byte[] input)
    {
        SpanReader reader = new(input);
        if (input.Length == 0 || input[0] < 64)
            VoterCodec.ReadRequest(ref reader);
        else if (input[0] < 128)
            VoterCodec.ReadAnswer(ref reader);
        else
            VoterCodec.ReadEntry(ref reader);
    }

    private static void ReadVoterFrames(byte[] input) => Expect<EndOfStreamException>(() => Expect<MalformedException>(() =>
    {
        using MemoryStream stream = new(input);
        while (VoterFrame.ReadAsync(stream, CancellationToken.None).AsTask().GetAwaiter().GetResult() is not null)
        {
        }
    }));

    private static void ReadSettings(byte[] input)
    {
        string text = Encoding.UTF8.GetString(input);
        ConnectionText.Parse(text, forSilo: false, out _);
        if (UserGrant.Parse(text, out _) is { } grant)
            grant.Covers("orders"u8);
    }
}
