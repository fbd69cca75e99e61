using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Pipelines;
using System.Net;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Security;
using Grid.Security.OrleansInternals;
using Grid.Security.Users;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>
/// Tests which messages a client may send to a gateway. The cluster tests verify that the layout matches that of Orleans.
/// </summary>
public sealed class FrameGuardTests
{
    private const string Client = "0123456789abcdef";
    private const int Request = 1, Answer = 2;
    private const uint DirectoryUpdate = 1 << 7;
    private static readonly byte[] VoterHandshake = [1, 2, 3];
    private static readonly SiloAddress Gateway = SiloAddress.New(IPAddress.Loopback, 30000, 0);

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("sys.client", Client, "grid-front", Request, 0u, null)]
    [InlineData("sys.client", Client + "+object", "sys.svc.manifest", Request, 0u, null)]
    [InlineData("sys.client", Client, "order-of-application", Answer, 0u, null)]
    [InlineData("sys.client", Client + "0", "grid-front", Request, 0u, "forged sender")]
    [InlineData("sys.client", "hosted-S127.0.0.1:11111:1", "grid-front", Request, 0u, "forged sender")]
    [InlineData("grid-shard", Client, "grid-front", Request, 0u, "forged sender")]
    [InlineData("", "", "grid-front", Request, 0u, "forged sender")]
    [InlineData("sys.client", Client, "grid-front", Request, DirectoryUpdate, "grain directory update")]
    [InlineData("sys.client", Client + "+observer", "order-of-application", Answer, DirectoryUpdate, null)]
    [InlineData("sys.client", Client, "grid-shard", Request, 0u, "called 'grid-shard'")]
    [InlineData("sys.client", Client, "grid-replica", Request, 0u, "called 'grid-replica'")]
    [InlineData("sys.client", Client, "sys.svc.user.1234", Request, 0u, "called 'sys.svc.user.1234'")]
    [InlineData("sys.client", Client, "sys.svc.clustering", Request, 0u, "called 'sys.svc.clustering'")]
    [InlineData("sys.client", Client, "management", Request, 0u, "called 'management'")]
    [InlineData("sys.client", Client, "grid-front", Answer, 0u, "responded to 'grid-front'")]
    [InlineData("sys.client", Client, "grid-operator", Answer, 0u, "responded to 'grid-operator'")]
    [InlineData("sys.client", Client, "sys.client", Answer, 0u, null)]
    [InlineData("sys.client", Client, "sys.client", Answer, 0u, "response to a silo's internal call", "hosted-S127.0.0.1:11111:1")]
    [InlineData("sys.client", Client + "+1", "grid-stream-relay", Answer, 0u, null, $"sys.client/{Client}+1")]
    [InlineData("sys.client", Client + "+1", "grid-stream-relay", Answer, 0u, "events of another client", $"sys.client/{Client}0+1")]
    [InlineData("sys.client", Client, "box`1[[string]]", Request, 0u, "called 'box`1[[string]]'")]
    public async Task A_message_that_no_client_sends_is_detected(string senderType, string senderKey, string target, int direction, uint flags, string? why, string targetKey = "0")
    {
        string? reason = null;
        byte[] message = Message(senderType, senderKey, target, ((uint)direction << 16) | flags, targetKey);
        byte[] before = [.. Message("sys.client", Client, "grid-front", Request << 16), .. Message("sys.client", Client, "order", Request << 16)];
        Exception? failure = await Record.ExceptionAsync(() => FilterAsync(new Caller("shop", Client), [.. before, .. message], broken => reason = broken));
        Assert.Equal(why is null, failure is null);
        Assert.Contains(why ?? "", reason ?? "", StringComparison.Ordinal);
    }

    /// <summary>The client cannot choose the sender by which a silo finds the user, even if it knows the sender of another connection.</summary>
    [Fact]
    public async Task A_call_to_a_grain_of_grid_carries_the_identity_of_its_connection()
    {
        Callers callers = new();
        callers.Learn(new UserTable([new UserRecord { Name = "boss" }]));
        Assert.True(callers.TryAdd(new DefaultConnectionContext(), new(callers.Users.Find("boss")!, "token"), Client, out Caller? boss));
        Caller eveAtOtherSilo = new("eve", Client);
        foreach (string claimed in new[] { Client, boss.Sender })
        {
            byte[] passed = await FilterAsync(eveAtOtherSilo, Message("sys.client", claimed, "grid-user", Request << 16), Assert.Fail);
            Assert.Equal(eveAtOtherSilo.Sender, Encoding.UTF8.GetString(MessageHead.Read(passed.AsSpan(MessageHead.LengthsBytes)).SenderKey));
        }

        Assert.Null(callers.Find(eveAtOtherSilo.Sender));
        Assert.Same(boss, callers.Find(boss.Sender));
    }

    [Fact]
    public async Task Other_messages_pass_unchanged_except_for_directory_updates()
    {
        byte[] call = Message("sys.client", Client, "order", Request << 16), response = Message("sys.client", Client + "+1", "order", Answer << 16);
        byte[] forwarded = Message("sys.client", Client + "+1", "order", (Answer << 16) | DirectoryUpdate);
        byte[] expected = [.. call, .. response, .. response];
        Assert.Equal(expected, await FilterAsync(new Caller("shop", Client), [.. call, .. forwarded, .. response], Assert.Fail));
    }

    /// <summary>Orleans would otherwise dial the address as if it were a silo's.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_request_for_the_manifest_goes_to_this_gateway_whichever_address_the_client_dialed(bool hasUsers)
    {
        static byte[] Call(string target, SiloAddress silo) => Message("sys.client", Client, target, Request << 16, silo: silo);
        SiloAddress dialed = SiloAddress.New(IPAddress.IPv6Loopback, 443, 0);
        byte[] expected = [.. Call("sys.svc.manifest", Gateway), .. Call("order", dialed)];
        byte[] sent = [.. Call("sys.svc.manifest", dialed), .. Call("order", dialed)];
        Assert.Equal(expected, await FilterAsync(hasUsers ? new Caller("shop", Client) : null, sent, Assert.Fail));
    }

    [Fact]
    public async Task Without_users_any_message_passes_unchanged()
    {
        byte[] forged = Message("grid-shard", "0", "grid-replica", (Answer << 16) | DirectoryUpdate);
        byte[] hugeHead = [1, 0, 16, 0, 0, 0, 0, 0, .. new byte[(1 << 20) + 1]];
        byte[] sent = [.. forged, .. hugeHead, .. forged];
        Assert.Equal(sent, await FilterAsync(caller: null, sent, Assert.Fail));
    }

    [Fact]
    public async Task A_large_message_passes_in_few_segments()
    {
        const int BodyBytes = 10 << 20;
        byte[] head = Message("sys.client", Client, "order", Request << 16)[..^50];
        BinaryPrimitives.WriteInt32LittleEndian(head.AsSpan(4), BodyBytes);
        byte[] sent = [.. head, .. new byte[BodyBytes]];
        new Random(1).NextBytes(sent.AsSpan(head.Length));
        GatewayReader reader = new(PipeReader.Create(new ReadOnlySequence<byte>(sent)), 0, Gateway, guard: null);

        ReadOnlySequence<byte> passed = (await reader.ReadAsync(Ending)).Buffer;

        Assert.True(passed.ToArray().AsSpan().SequenceEqual(sent));
        int segments = 0;
        foreach (ReadOnlyMemory<byte> _ in passed)
            segments++;
        Assert.InRange(segments, 1, 20);
        await reader.CompleteAsync();
    }

    /// <summary>Sends the handshake and the messages in small pieces, and returns the messages that Orleans would read.</summary>
    private static async Task<byte[]> FilterAsync(Caller? caller, byte[] messages, Action<string> onBroken)
    {
        Pipe pipe = new();
        GatewayReader reader = new(pipe.Reader, VoterHandshake.Length, Gateway, caller is null ? null : new FrameGuard(caller, Rules(), onBroken));
        List<byte> passed = [];
        foreach (byte[] piece in VoterHandshake.Concat(messages).Chunk(7))
        {
            await pipe.Writer.WriteAsync(piece, Ending);
            if (!reader.TryRead(out ReadResult read))
                continue;
            passed.AddRange(read.Buffer.ToArray());
            reader.AdvanceTo(read.Buffer.End);
        }

        await pipe.Writer.CompleteAsync();
        Assert.True((await reader.ReadAsync(Ending)).IsCompleted);
        return [.. passed.Skip(VoterHandshake.Length)];
    }

    internal static TargetRules Rules()
    {
        Dictionary<GrainType, GrainProperties> grains = new()
        {
            [GrainType.Create("management")] = OfClass("Orleans.Runtime.Management.ManagementGrain"),
            [GrainType.Create("box`1")] = OfClass("Orleans.Box`1"),
        };
        GrainManifest manifest = new(grains.ToImmutableDictionary(), new Dictionary<GrainInterfaceType, GrainInterfaceProperties>().ToImmutableDictionary());
        GrainTypeOptions types = new();
        types.Classes.UnionWith(ClientGrainTests.GrainClasses);
        return new TargetRules(new Manifests(manifest), Options.Create(types));
    }

    private static GrainProperties OfClass(string name) => new(new Dictionary<string, string> { [WellKnownGrainTypeProperties.FullTypeName] = name }.ToImmutableDictionary(StringComparer.Ordinal));

    internal static byte[] Message(string senderType, string senderKey, string target, uint flags, string targetKey = "0", SiloAddress? silo = null)
    {
        MemoryStream head = new();
        Span<byte> number = stackalloc byte[12];
        BinaryPrimitives.WriteUInt32LittleEndian(number, flags);
        head.Write(number);
        foreach (string id in new[] { senderType, senderKey, target, targetKey })
        {
            byte[] bytes = Encoding.UTF8.GetBytes(id);
            head.WriteByte((byte)((bytes.Length << 1) | 1));
            if (bytes.Length > 0)
                head.Write([9, 9, 9, 9, .. bytes]);
        }

        // No sending silo, the target's silo, and a time to live.
        head.Write([1, .. MessageHead.EncodeSilo(silo ?? Gateway), 7, 7, 7, 7]);
        byte[] body = new byte[50];
        byte[] lengths = new byte[8];
        BinaryPrimitives.WriteInt32LittleEndian(lengths, (int)head.Length);
        BinaryPrimitives.WriteInt32LittleEndian(lengths.AsSpan(4), body.Length);
        return [.. lengths, .. head.ToArray(), .. body];
    }

    private sealed class Manifests(GrainManifest manifest) : IClusterManifestProvider
    {
        public ClusterManifest Current { get; } = new(
            new MajorMinorVersion(1, 0), new Dictionary<SiloAddress, GrainManifest> { [SiloAddress.Zero] = manifest }.ToImmutableDictionary());

        public IAsyncEnumerable<ClusterManifest> Updates => throw new NotSupportedException();

        public GrainManifest LocalGrainManifest => manifest;
    }
}
