using System.Collections.Concurrent;
using System.Reflection;
using System.Text;
using Grid.Security.OrleansInternals;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Metadata;

namespace Grid.Security;

/// <summary>
/// Defines the grains that clients may call when the cluster has users: Grid's client-facing grains and the application's grains. Grid's
/// internal grains and Orleans' own grains are excluded.
/// </summary>
/// <remarks>Thread-safe. One of Grid's grains is client-facing if its constructor takes the <see cref="CallGate"/>.</remarks>
internal sealed class TargetRules
{
    private const int KnownMax = 10_000;
    private const string GridAssembly = "Grid.Silo";

    private readonly IClusterManifestProvider _manifests;
    private readonly ConcurrentDictionary<string, bool> _known = new(StringComparer.Ordinal);

    /// <summary>Whether each of Grid's grain types is client-facing.</summary>
    private readonly Dictionary<string, bool> _gridGrains = new(StringComparer.Ordinal);

    public TargetRules(IClusterManifestProvider manifests, IOptions<GrainTypeOptions> grains)
    {
        _manifests = manifests;
        foreach (Type grain in grains.Value.Classes.Where(static grain => grain.Assembly.GetName().Name == GridAssembly))
        {
            if (grain.GetCustomAttribute<GrainTypeAttribute>() is { } attribute)
                _gridGrains.Add(attribute.GetGrainType(null!, grain).ToString()!, TakesGate(grain));
        }
    }

    /// <summary>Returns whether a grain type is Grid's, whose calls <see cref="CallGate"/> authorizes.</summary>
    public bool IsGridGrain(ReadOnlySpan<byte> type) =>
        type.SequenceEqual("grid-front"u8) || _gridGrains.GetValueOrDefault(Encoding.UTF8.GetString(type));

    /// <summary>Returns whether a client may send a message to a grain type.</summary>
    /// <param name="type">The grain type.</param>
    /// <param name="isAnswer">Whether the message is a response. Grid's grains never call clients, and a forged response could complete a
    /// call between silos.</param>
    public bool MaySend(ReadOnlySpan<byte> type, bool isAnswer)
    {
        if (type.SequenceEqual("grid-front"u8))
            return !isAnswer;
        string name = Encoding.UTF8.GetString(type);
        if (_gridGrains.TryGetValue(name, out bool isClientFacing))
            return isClientFacing && !isAnswer;
        if (name == OrleansNames.ManifestService)
            return !isAnswer;
        return _known.TryGetValue(name, out bool may) ? may : IsOfApplication(name);
    }

    private static bool TakesGate(Type grain) => grain.GetConstructors()
        .SelectMany(static constructor => constructor.GetParameters())
        .Any(static parameter => parameter.ParameterType == typeof(CallGate));

    /// <summary>Returns whether a grain type is neither Grid's nor Orleans'.</summary>
    public bool IsOfApplication(string type)
    {
        // Objects of other clients are allowed: their IDs are long and random, so the sender must have been given the ID.
        if (type.StartsWith(GrainTypePrefix.ClientPrefix, StringComparison.Ordinal))
            return true;
        if (string.IsNullOrWhiteSpace(type) || type.StartsWith(GrainTypePrefix.SystemPrefix, StringComparison.Ordinal))
            return false;

        // Manifests list a generic class without its type arguments.
        GrainType known = GenericGrainType.TryParse(GrainType.Create(type), out GenericGrainType generic) ? generic.GetUnconstructedGrainType().GrainType : GrainType.Create(type);
        GrainProperties[] classes = [.. _manifests.Current.AllGrainManifests.Select(manifest => manifest.Grains.GetValueOrDefault(known)).OfType<GrainProperties>()];
        bool may = !classes.Any(IsInfrastructure);

        // Cache only types that exist: a client can invent any number of names, and one of them may be deployed later. Orleans delivers
        // nothing to a type that no silo hosts.
        if (classes.Length > 0 && _known.Count < KnownMax)
            _known[type] = may;
        return may;
    }

    /// <summary>
    /// Returns whether a grain class is Orleans' or Grid's. Its assembly decides, because applications also use namespaces and assembly
    /// names that start with <c>Orleans.</c>. An assembly with such a name that this silo has not loaded counts as Orleans'.
    /// </summary>
    private static bool IsInfrastructure(GrainProperties grain)
    {
        string name = grain.Properties.GetValueOrDefault(OrleansNames.AssemblyProperty)
            ?? grain.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.FullTypeName, "");
        if (name == GridAssembly || name.StartsWith($"{GridAssembly}.", StringComparison.Ordinal))
            return true;
        if (!name.StartsWith($"{nameof(Orleans)}.", StringComparison.Ordinal))
            return false;
        Assembly? assembly = AppDomain.CurrentDomain.GetAssemblies().FirstOrDefault(loaded => loaded.GetName().Name == name);
        return assembly is null || ProductOf(assembly) == ProductOf(typeof(Grain).Assembly);
    }

    private static string? ProductOf(Assembly assembly) => assembly.GetCustomAttribute<AssemblyProductAttribute>()?.Product;
}
