using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Reflection;
using Grid.Client.OrleansInternals;
using Grid.Client.Security;
using Grid.Transport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

namespace Grid.Security.OrleansInternals;

/// <summary>
/// Verifies at startup that the loaded Orleans version has the wire format that <see cref="GatewayReader"/> parses. With another format
/// the guard could pass forged messages. Orleans writes sample messages, the guard filters them, and Orleans reads them back.
/// </summary>
/// <remarks>Orleans' message types are internal, so this class uses reflection. A missing member also fails the check.</remarks>
internal sealed class OrleansLayout(IServiceProvider services, TargetRules rules)
{
    private const BindingFlags Members = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;
    private const string Client = "0123456789abcdef0123456789abcdef";
    private const string Cluster = "cluster";
    private const string Body = "body";

    private static readonly GrainId ClientId = GrainId.Create(GrainTypePrefix.ClientGrainType, Client);
    private static readonly GrainId GridGrain = GrainId.Create("grid-front", "0");
    private static readonly GrainId Manifest = GrainId.Create("sys.svc.manifest", "127.0.0.1:1@0");
    private static readonly SiloAddress Gateway = SiloAddress.New(IPAddress.IPv6Loopback, 30000, 0);
    private static readonly GrainId OtherClient = GrainId.Create(GrainTypePrefix.ClientGrainType, new string('f', 200));

    /// <summary>Changes the bytes that Orleans wrote. Tests use it to simulate another format.</summary>
    internal Action<byte[]>? Tamper { get; init; }

    public OrleansAssumption[] Check() => [Check("handshake format", CheckHandshake), Check("message format", CheckMessages)];

    private static OrleansAssumption Check(string subject, Action check)
    {
        const string Effect = "the cluster cannot have users, and Orleans clients cannot connect through port mapping or a load balancer";
        try
        {
            check();
            return new OrleansAssumption(subject, Holds: true, Effect);
        }
        catch (Exception failure)
        {
            return new OrleansAssumption(subject, Holds: false, Effect, failure.GetBaseException());
        }
    }

    private void CheckHandshake()
    {
        object preamble = Activator.CreateInstance(Type.GetType("Orleans.Runtime.Messaging.ConnectionPreamble, Orleans.Core", throwOnError: true)!)!;
        Set(preamble, "NodeIdentity", ClientId);
        Set(preamble, "ClusterId", Cluster);
        Pipe pipe = new();
        DefaultConnectionContext connection = new() { Transport = new DuplexPipe(pipe.Reader, pipe.Writer) };
        object helper = services.GetRequiredService(Type.GetType("Orleans.Runtime.Messaging.ConnectionPreambleHelper, Orleans.Core", throwOnError: true)!);
        ((ValueTask)Call(helper, "Write", connection, preamble)!).AsTask().GetAwaiter().GetResult();
        byte[] bytes = Drain(pipe);
        Serializer<ClientPreamble> serializer = services.GetRequiredService<Serializer<ClientPreamble>>();
        (string?, int) read = ClientPreamble.PeekAsync(ReaderOf(bytes), serializer, CancellationToken.None).GetAwaiter().GetResult();
        Require(read == (Client, bytes.Length), "the client ID in the handshake");
        GatewayPreamble? response = services.GetRequiredService<Serializer<GatewayPreamble>>().Deserialize(bytes.AsSpan(sizeof(int)));
        Require(response?.ClusterId == Cluster, "the cluster ID in the handshake");
        CheckTrailer(helper, bytes);
    }

    /// <summary>Orleans must consume an <see cref="IdentityTrailer"/> with its handshake, and nothing after it.</summary>
    private static void CheckTrailer(object helper, byte[] handshake)
    {
        Pipe pipe = new();
        byte[] input = [.. IdentityTrailer.Append(handshake, ClusterIdentity.Unknown), 0];
        pipe.Writer.WriteAsync(input).AsTask().GetAwaiter().GetResult();
        DefaultConnectionContext connection = new() { Transport = new DuplexPipe(pipe.Reader, pipe.Writer) };
        object reading = Call(helper, "Read", connection)!;
        bool isRead = Get(reading, "IsCompleted") is true && Cluster.Equals(Get(Get(reading, "Result")!, "ClusterId"));
        pipe.Writer.Complete();
        Require(isRead && pipe.Reader.TryRead(out ReadResult rest) && rest.Buffer.Length == 1, "the end of the handshake");
    }

    private void CheckMessages()
    {
        Caller caller = new("", Client);
        object serializer = services.GetRequiredService(Type.GetType("Orleans.Runtime.Messaging.MessageSerializer, Orleans.Core", throwOnError: true)!);

        object? call = Filter(serializer, caller, NewMessage("Request", ClientId, GridGrain));
        IdSpan sender = IdSpan.Create(caller.Sender);
        Require(call is not null && Get(call, "SendingGrain") is GrainId id && id.Key == sender && id.Key.GetHashCode() == sender.GetHashCode(), "the sender");
        Require(GridGrain.Equals(Get(call!, "TargetGrain")) && Body.Equals(Get(call!, "BodyObject")), "the target");
        Require(Filter(serializer, caller, NewMessage("Request", OtherClient, GridGrain)) is null, "a forged sender");
        Require(Filter(serializer, caller, NewMessage("Response", ClientId, GridGrain)) is null, "the direction");
        Require(Filter(serializer, caller, WithDirectoryUpdate(NewMessage("Request", ClientId, GridGrain))) is null, "a directory update");

        object? response = Filter(serializer, caller, WithDirectoryUpdate(NewMessage("Response", ClientId, OtherClient)));
        Require(response is not null && Get(response, "CacheInvalidationHeader") is null && Body.Equals(Get(response, "BodyObject")), "a response");
        Require(OtherClient.Equals(Get(response!, "TargetGrain")), "a long key");

        object request = NewMessage("Request", ClientId, Manifest);
        Set(request, "TargetSilo", SiloAddress.New(IPAddress.Loopback, 1, 0));
        object? passed = Filter(serializer, caller, request);
        Require(passed is not null && Gateway.Equals(Get(passed, "TargetSilo")) && Body.Equals(Get(passed, "BodyObject")), "the target's silo");
    }

    /// <summary>Returns the message that Orleans reads behind the guard, or null if the guard refuses it.</summary>
    private object? Filter(object serializer, Caller caller, object message)
    {
        Pipe pipe = new();
        Call(serializer, "Write", pipe.Writer, message);
        bool isRefused = false;
        GatewayReader reader = new(ReaderOf(Drain(pipe)), 0, Gateway, new FrameGuard(caller, rules, _ => isRefused = true));
        try
        {
            object?[] arguments = [reader.TryRead(out ReadResult read) ? read.Buffer : default, null];
            Call(serializer, "TryRead", arguments);
            return arguments[1] ?? throw new InvalidDataException("the message length differs");
        }
        catch (InvalidOperationException) when (isRefused)
        {
            return null;
        }
        finally
        {
            reader.Complete();
        }
    }

    private byte[] Drain(Pipe pipe)
    {
        pipe.Writer.Complete();
        byte[] bytes = pipe.Reader.TryRead(out ReadResult read) ? read.Buffer.ToArray() : [];
        pipe.Reader.Complete();
        Tamper?.Invoke(bytes);
        return bytes;
    }

    private static object NewMessage(string direction, GrainId sender, GrainId target)
    {
        object message = Activator.CreateInstance(Type.GetType("Orleans.Runtime.Message, Orleans.Core", throwOnError: true)!)!;
        Set(message, "Direction", Enum.Parse(PropertyOf(message, "Direction").PropertyType, direction));
        Set(message, "SendingGrain", sender);
        Set(message, "TargetGrain", target);
        Set(message, "BodyObject", Body);
        Set(message, "RequestContextData", new Dictionary<string, object> { ["key"] = "value" });
        return message;
    }

    private static object WithDirectoryUpdate(object message)
    {
        Call(message, "AddToCacheInvalidationHeader", new GrainAddress { GrainId = GridGrain }, null);
        return message;
    }

    private static PipeReader ReaderOf(byte[] bytes) => PipeReader.Create(new ReadOnlySequence<byte>(bytes));

    private static PropertyInfo PropertyOf(object target, string name) =>
        target.GetType().GetProperty(name, Members) ?? throw new MissingMemberException(target.GetType().Name, name);

    private static object? Get(object target, string name) => PropertyOf(target, name).GetValue(target);

    private static void Set(object target, string name, object value) => PropertyOf(target, name).SetValue(target, value);

    private static object? Call(object target, string name, params object?[] arguments) =>
        (target.GetType().GetMethod(name, Members) ?? throw new MissingMethodException(target.GetType().Name, name)).Invoke(target, arguments);

    private static void Require(bool condition, string part)
    {
        if (!condition)
            throw new InvalidDataException($"{part} is encoded differently");
    }
}
