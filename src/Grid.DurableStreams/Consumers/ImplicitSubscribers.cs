using System.Collections.Concurrent;
using System.Collections.Immutable;
using Grid.DurableStreams.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Metadata;
using Orleans.Streams;

namespace Grid.DurableStreams.Consumers;

/// <summary>Finds the grains that subscribe to a stream through an attribute. Thread-safe.</summary>
/// <remarks>
/// The cluster's manifest has only the types of running silos, so the stored types complete it. If this silo lacks the mapper or the
/// predicate of a type, the subscription has no grain key, and its events wait for an owner that has them.
/// </remarks>
internal sealed class ImplicitSubscribers(IServiceProvider services, string provider)
{
    private const int MaxCachedNamespaces = 10_000;

    private readonly GrainBindingsResolver _resolver = services.GetRequiredService<GrainBindingsResolver>();
    private volatile Dictionary<GrainType, GrainBindings> _stored = [];
    private volatile Table? _table;

    public Subscription[] Of(StreamId stream)
    {
        Binding[] bindings = BindingsOf(stream.GetNamespace());
        var subscriptions = new Subscription[bindings.Length];
        for (int i = 0; i < bindings.Length; i++)
            subscriptions[i] = SubscriptionOf(bindings[i], stream);
        return subscriptions;
    }

    /// <summary>Returns whether a running silo has a grain type.</summary>
    public bool IsHosted(GrainType type)
    {
        ImmutableDictionary<GrainType, GrainBindings> hosted = _resolver.GetAllBindings().Bindings;
        return hosted.ContainsKey(type)
            || type.IsSystemTarget()
            || (GenericGrainType.TryParse(type, out GenericGrainType generic)
                && hosted.ContainsKey(generic.GetUnconstructedGrainType().GrainType));
    }

    /// <summary>Returns a subscription with its grain's key, or null if its grain type does not subscribe to the stream.</summary>
    /// <param name="subscription">A subscription of any kind.</param>
    /// <param name="obstacle">The reason why this silo cannot call the consumer now, or null.</param>
    public Subscription? Resolve(Subscription subscription, out string? obstacle)
    {
        obstacle = null;
        GrainType type = subscription.Consumer.Type;
        if (!subscription.Consumer.IsClient() && !IsHosted(type))
        {
            obstacle = $"No running silo has grain type {type}. Start one, or remove the type's subscriptions.";
            bool isRetired = subscription.IsImplicit && _stored.GetValueOrDefault(type) is { Bindings.IsEmpty: true };
            return isRetired ? null : subscription;
        }

        return subscription.Consumer.Key.AsSpan().IsEmpty ? FindKey(subscription.Stream, type, out obstacle) : subscription;
    }

    /// <summary>Returns the stream bindings of the running silos' types, and the version of their manifest.</summary>
    public (MajorMinorVersion Manifest, IEnumerable<GrainBindings> Types) GetHosted()
    {
        (MajorMinorVersion manifest, ImmutableDictionary<GrainType, GrainBindings> hosted) = _resolver.GetAllBindings();
        return (manifest, hosted.Values.Select(OnlyStreams));
    }

    public void SetStored(Dictionary<GrainType, GrainBindings> stored) => _stored = stored;

    private static GrainBindings OnlyStreams(GrainBindings grain) => new(grain.GrainType, grain.Bindings.RemoveAll(static binding =>
        binding.GetValueOrDefault(WellKnownGrainTypeProperties.BindingTypeKey) != WellKnownGrainTypeProperties.StreamBindingTypeValue));

    /// <summary>Returns no key if the mapper rejects the stream, whose events then become dead letters.</summary>
    private static IdSpan KeyOf(Binding binding, StreamId stream)
    {
        try
        {
            return binding.Obstacle is null ? binding.Mapper!.GetGrainKeyId(binding.Grain, stream) : default;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return default;
        }
    }

    /// <summary>Returns the binding unless it is known not to match a namespace.</summary>
    private static Binding? Match(Binding binding, string streamNamespace)
    {
        try
        {
            return binding.Predicate?.IsMatch(streamNamespace) == false ? null : binding;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return binding with { Obstacle = $"The namespace predicate of grain type {binding.Grain.GrainType} failed: {error.Message}" };
        }
    }

    private Subscription? FindKey(StreamId stream, GrainType type, out string? obstacle)
    {
        Binding? binding = Array.Find(BindingsOf(stream.GetNamespace()), binding => binding.Grain.GrainType == type);
        obstacle = binding?.Obstacle;
        return binding is null ? null : SubscriptionOf(binding, stream);
    }

    private Subscription SubscriptionOf(Binding binding, StreamId stream) =>
        Subscription.Implicit(provider, stream, GrainId.Create(binding.Grain.GrainType, KeyOf(binding, stream)));

    private Binding[] BindingsOf(string? streamNamespace)
    {
        if (string.IsNullOrWhiteSpace(streamNamespace))
            return [];
        (MajorMinorVersion version, ImmutableDictionary<GrainType, GrainBindings> hosted) = _resolver.GetAllBindings();
        Table? table = _table;
        if (table is null || table.Version != version || table.Stored != _stored)
            _table = table = CreateTable(version, hosted, _stored);
        return table.ByNamespace.TryGetValue(streamNamespace, out Binding[]? found) ? found : table.Search(streamNamespace);
    }

    private Table CreateTable(
        MajorMinorVersion version, ImmutableDictionary<GrainType, GrainBindings> hosted, Dictionary<GrainType, GrainBindings> stored)
    {
        IEnumerable<GrainBindings> grains = hosted.Values.UnionBy(stored.Values, static grain => grain.GrainType);
        return new Table(version, stored, [.. grains.SelectMany(static grain => OnlyStreams(grain).Bindings, Parse)]);
    }

    private Binding Parse(GrainBindings grain, ImmutableDictionary<string, string> properties)
    {
        Binding binding = new(grain);
        try
        {
            binding = binding with { Predicate = PredicateOf(properties[WellKnownGrainTypeProperties.StreamBindingPatternKey]) };
            string? name = properties.GetValueOrDefault(WellKnownGrainTypeProperties.StreamIdMapperKey);
            name = string.IsNullOrWhiteSpace(name) ? DefaultStreamIdMapper.Name : name;
            return binding with { Mapper = services.GetRequiredKeyedService<IStreamIdMapper>(name) };
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return binding with
            {
                Obstacle = $"The partition's silo lacks the mapper or predicate of grain type {grain.GrainType}. " +
                    $"Deploy it to every silo. {error.Message}",
            };
        }
    }

    private IStreamNamespacePredicate PredicateOf(string pattern)
    {
        foreach (IStreamNamespacePredicateProvider predicates in services.GetServices<IStreamNamespacePredicateProvider>())
        {
            if (predicates.TryGetPredicate(pattern, out IStreamNamespacePredicate? predicate))
                return predicate;
        }

        throw new InvalidOperationException($"No {nameof(IStreamNamespacePredicateProvider)} knows '{pattern}'.");
    }

    private sealed record Binding(
        GrainBindings Grain, IStreamNamespacePredicate? Predicate = null, IStreamIdMapper? Mapper = null, string? Obstacle = null);

    private sealed record Table(MajorMinorVersion Version, Dictionary<GrainType, GrainBindings> Stored, Binding[] All)
    {
        public ConcurrentDictionary<string, Binding[]> ByNamespace { get; } = new(StringComparer.Ordinal);

        public Binding[] Search(string streamNamespace)
        {
            Binding[] found = [.. All.Select(binding => Match(binding, streamNamespace))
                .OfType<Binding>()
                .OrderBy(static binding => binding.Obstacle is not null)
                .DistinctBy(static binding => binding.Grain.GrainType)];
            if (ByNamespace.Count < MaxCachedNamespaces)
                ByNamespace[streamNamespace] = found;
            return found;
        }
    }
}
