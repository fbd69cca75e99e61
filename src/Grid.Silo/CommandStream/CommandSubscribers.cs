using Orleans.Metadata;
using Orleans.Streams;

namespace Grid.Silo.CommandStream;

/// <summary>
/// Detects subscribers to the command streams other than the replicas. The streams have a public namespace, and if application grains
/// subscribe to it, all mutations must stay on the streams.
/// </summary>
/// <remarks>Thread-safe. Subscriptions are implicit, so Orleans knows a silo's subscribers as soon as it joins.</remarks>
internal sealed class CommandSubscribers(
    GrainBindingsResolver bindings, IEnumerable<IStreamNamespacePredicateProvider> patterns, GridSettings settings)
{
    private static readonly GrainType Replicas = GrainType.Create("grid-replica");

    private Poll? _latest;

    /// <summary>Whether links must use the command streams, because of a setting or of other subscribers.</summary>
    public bool RequireStreams => settings.Current.ReplicateOverStreams || Latest.HasCommandSubscribers;

    private Poll Latest
    {
        get
        {
            (MajorMinorVersion version, var all) = bindings.GetAllBindings();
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
            return patterns.Any(provider =>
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
