using Grid.Node.Copies;
using Orleans.Metadata;
using Orleans.Streams;

namespace Grid.Silo.CommandStream;

/// <summary>
/// Detects subscribers to the command streams other than the replicas. The streams have a public namespace, and if application grains
/// subscribe to it, all mutations must stay on the streams.
/// </summary>
/// <remarks>Thread-safe. Subscriptions are implicit, so Orleans knows a silo's subscribers as soon as it joins.</remarks>
internal sealed class CommandSubscribers
{
    private static readonly GrainType Replicas = GrainType.Create("grid-replica");

    private readonly GrainBindingsResolver _bindings;
    private readonly IEnumerable<IStreamNamespacePredicateProvider> _patterns;
    private readonly GridSettings _settings;
    private Poll? _latest;
    private volatile bool _requiredStreams;

    public CommandSubscribers(
        GrainBindingsResolver bindings, IEnumerable<IStreamNamespacePredicateProvider> patterns, GridSettings settings, CopyClock clock)
    {
        _bindings = bindings;
        _patterns = patterns;
        _settings = settings;
        clock.RestPeriodElapsed += () => _ = RequireStreams;
    }

    /// <summary>Whether links must use the command streams, because of a setting or of other subscribers.</summary>
    public bool RequireStreams => _requiredStreams = _settings.Current.ReplicateOverStreams || Latest.HasCommandSubscribers;

    /// <summary>The value of <see cref="RequireStreams"/> at the last idle tick or later. It is cheap enough to check for every item.</summary>
    public bool RequiredStreamsRecently => _requiredStreams;

    private Poll Latest
    {
        get
        {
            (MajorMinorVersion version, var all) = _bindings.GetAllBindings();
            Poll? latest = Volatile.Read(ref _latest);
            if (latest is null || latest.Version != version)
                Volatile.Write(ref _latest, latest = new Poll(version, all.Values.Any(Follows)));
            return latest;
        }
    }

    private bool Follows(GrainBindings grain) => grain.GrainType != Replicas && grain.Bindings.Any(binding =>
        binding.GetValueOrDefault(WellKnownGrainTypeProperties.BindingTypeKey) == WellKnownGrainTypeProperties.StreamBindingTypeValue
        && binding.GetValueOrDefault(WellKnownGrainTypeProperties.StreamBindingPatternKey) is { } pattern
        && Matches(pattern));

    private bool Matches(string pattern)
    {
        try
        {
            return _patterns.Any(provider =>
                provider.TryGetPredicate(pattern, out IStreamNamespacePredicate? names) && names.IsMatch(GridConstants.CommandStreams));
        }
        catch (Exception)
        {
            // This silo does not have the predicate class, so Orleans cannot deliver to the subscriber from here either.
            return false;
        }
    }

    private sealed record Poll(MajorMinorVersion Version, bool HasCommandSubscribers);
}
