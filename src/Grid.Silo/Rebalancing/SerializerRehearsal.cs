using System.Collections.Immutable;
using System.Net;
using System.Runtime.CompilerServices;
using Grid.Silo.Contracts;
using Microsoft.Extensions.Options;
using Orleans.Serialization;
using Orleans.Serialization.Codecs;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Invocation;
using Orleans.Serialization.Serializers;

namespace Grid.Silo.Rebalancing;

/// <summary>
/// Serializes the messages that silos exchange when one becomes active. Orleans creates and compiles each serializer on its first use,
/// on the thread of a connection, where every other message waits for it.
/// </summary>
internal sealed class SerializerRehearsal(Serializer serializer, CodecProvider codecs, IOptions<TypeManifestOptions> manifest)
{
    /// <summary>The interfaces of the calls. Those of Orleans are internal, and one that a later version lacks is skipped.</summary>
    public static IReadOnlyList<string> Interfaces { get; } =
    [
        nameof(IReplicaGrain), nameof(IShardReplicationGrain),
        "IClusterManifestSystemTarget", "IDeploymentLoadPublisher", "IGrainDirectoryPartition", "IRemoteClientDirectory",
    ];

    /// <summary>Runs the rehearsal.</summary>
    /// <returns>The names of the interfaces whose calls were found.</returns>
    public IReadOnlySet<string> Run()
    {
        SiloAddress silo = SiloAddress.New(IPAddress.Loopback, 1, 1);
        ImmutableHashSet<GrainId> clients = [GrainId.Create("client", "rehearsal")];
        RoundTrip(ImmutableDictionary<SiloAddress, (ImmutableHashSet<GrainId>, long)>.Empty.Add(silo, (clients, 1)));
        RoundTrip(new AcknowledgeCall[] { default });
        RoundTrip(new LeaseCall[] { default });
        UsageMessage usage = new("", 0, 0, 0, 0, [new UsageOfShard(0, 0, [""], [new UsageOfKeyspace("", 0, 0)])], []);
        RoundTrip(UsageMessage.From(usage.ToReport()));
        PrepareResponse(typeof(UsageMessage));

        HashSet<string> found = [];
        foreach (IInvokable call in FindCalls())
        {
            RoundTrip(call);
            if (call.GetMethod().ReturnType.GenericTypeArguments is [Type result])
                PrepareResponse(result);
            found.Add(call.GetInterfaceType().Name);
        }

        return found;
    }

    /// <summary>Returns a call with default arguments for each method of the <see cref="Interfaces"/>.</summary>
    private IEnumerable<IInvokable> FindCalls()
    {
        string[] prefixes = [.. Interfaces.Select(static name => $"Codec_Invokable_{name}_")];
        return manifest.Value.Serializers
            .Where(codec => !codec.IsGenericType && prefixes.Any(prefix => codec.Name.StartsWith(prefix, StringComparison.Ordinal)))
            .SelectMany(static codec => codec.GetInterfaces())
            .Where(static contract => contract.IsGenericType && contract.GetGenericTypeDefinition() == typeof(IFieldCodec<>))
            .Select(static contract => RuntimeHelpers.GetUninitializedObject(contract.GenericTypeArguments[0]))
            .OfType<IInvokable>();
    }

    private void RoundTrip(object message) => serializer.Deserialize<object>(serializer.SerializeToArray(message));

    private void PrepareResponse(Type result)
    {
        Type response = typeof(Response<>).MakeGenericType(result);
        codecs.GetCodec(response);
        codecs.GetDeepCopier(response);
    }
}
