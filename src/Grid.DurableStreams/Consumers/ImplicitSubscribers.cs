using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.IO.Hashing;
using System.Text;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Streams;

namespace Grid.DurableStreams.Consumers;

/// <summary>Finds the grains that subscribe to a stream through an attribute, from the cluster's manifest. Thread-safe.</summary>
internal sealed class ImplicitSubscribers(IServiceProvider services, string provider)
{
    private const int MaxCachedNamespaces = 10_000;

    private readonly GrainBindingsResolver _resolver = services.GetRequiredService<GrainBindingsResolver>();
    private readonly byte[] _provider = Encoding.UTF8.GetBytes(provider);
    private volatile Table? _table;

    public Subscription[] Of(StreamId stream)
    {
        Binding[] bindings = BindingsOf(stream.GetNamespace());
        var subscriptions = new Subscription[bindings.Length];
        for (int i = 0; i < bindings.Length; i++)
        {
            GrainType type = bindings[i].Grain.GrainType;
            subscriptions[i] = new Subscription(IdOf(type, stream), stream, GrainId.Create(type, KeyOf(bindings[i], stream)));
        }

        return subscriptions;
    }

    /// <summary>Returns no key if the mapper rejects the stream, whose events then become dead letters.</summary>
    private static IdSpan KeyOf(Binding binding, StreamId stream)
    {
        try
        {
            return binding.Mapper.GetGrainKeyId(binding.Grain, stream);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return default;
        }
    }

    /// <summary>Returns the ID of an implicit subscription. Checkpoints and dead letters depend on this function.</summary>
    private Guid IdOf(GrainType type, StreamId stream)
    {
        ReadOnlySpan<byte> name = [.. _provider, 0, .. type.AsSpan(), 0, .. stream.Namespace.Span, 0, .. stream.Key.Span];
        Span<byte> hash = stackalloc byte[16];
        XxHash128.Hash(name, hash);
        hash[6] = (byte)((hash[6] & 0x0F) | (Subscription.ImplicitVersion << 4));
        return new Guid(hash, bigEndian: true);
    }

    private Binding[] BindingsOf(string? streamNamespace)
    {
        if (string.IsNullOrWhiteSpace(streamNamespace))
            return [];
        (MajorMinorVersion version, ImmutableDictionary<GrainType, GrainBindings> grains) = _resolver.GetAllBindings();
        Table? table = _table;
        if (table is null || table.Version != version)
            _table = table = new Table(version, [.. grains.Values.SelectMany(Parse)]);
        if (table.ByNamespace.TryGetValue(streamNamespace, out Binding[]? found))
            return found;
        found = [.. table.All.Where(binding => binding.Predicate.IsMatch(streamNamespace)).DistinctBy(static binding => binding.Grain.GrainType)];
        if (table.ByNamespace.Count < MaxCachedNamespaces)
            table.ByNamespace[streamNamespace] = found;
        return found;
    }

    private IEnumerable<Binding> Parse(GrainBindings grain)
    {
        foreach (ImmutableDictionary<string, string> binding in grain.Bindings)
        {
            if (binding.GetValueOrDefault(WellKnownGrainTypeProperties.BindingTypeKey) != WellKnownGrainTypeProperties.StreamBindingTypeValue)
                continue;
            string? mapper = binding.GetValueOrDefault(WellKnownGrainTypeProperties.StreamIdMapperKey);
            yield return new Binding(
                grain,
                PredicateOf(grain, binding[WellKnownGrainTypeProperties.StreamBindingPatternKey]),
                services.GetRequiredKeyedService<IStreamIdMapper>(string.IsNullOrWhiteSpace(mapper) ? DefaultStreamIdMapper.Name : mapper));
        }
    }

    private IStreamNamespacePredicate PredicateOf(GrainBindings grain, string pattern)
    {
        foreach (IStreamNamespacePredicateProvider predicates in services.GetServices<IStreamNamespacePredicateProvider>())
        {
            if (predicates.TryGetPredicate(pattern, out IStreamNamespacePredicate? predicate))
                return predicate;
        }

        throw new InvalidOperationException(
            $"Grain type {grain.GrainType} subscribes to '{pattern}'. Register an {nameof(IStreamNamespacePredicateProvider)} that knows it.");
    }

    private sealed record Binding(GrainBindings Grain, IStreamNamespacePredicate Predicate, IStreamIdMapper Mapper);

    private sealed record Table(MajorMinorVersion Version, Binding[] All)
    {
        public ConcurrentDictionary<string, Binding[]> ByNamespace { get; } = new(StringComparer.Ordinal);
    }
}
