using System.Collections.Concurrent;
using System.Reflection;
using System.Text;
using Orleans.Metadata;

namespace Grid.Security;

/// <summary>
/// Defines the grains that clients may call when the cluster has users: Grid's client-facing grains and the application's grains. Grid's
/// internal grains and Orleans' own grains are excluded.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class TargetRules(IClusterManifestProvider manifests)
{
    /// <summary>The manifest property with the name of a grain class's assembly.</summary>
    internal const string AssemblyProperty = "diag.asm";

    private const int KnownMax = 10_000;
    private static readonly string[] Closed = ["grid-shard", "grid-replica"];
    private static readonly string[] Open = ["grid-front", "grid-keyspace", "grid-management", "grid-operator", "grid-export", "grid-backup", "grid-user", "grid-keyspace-settings", "grid-indexes", "grid-topic", "grid-follow", "grid-region", "grid-region-reader", "sys.svc.manifest"];

    private readonly ConcurrentDictionary<string, bool> _known = new(Open.Select(static type => KeyValuePair.Create(type, true)), StringComparer.Ordinal);

    /// <summary>Returns whether a grain type is Grid's, whose calls <see cref="CallGate"/> authorizes.</summary>
    public static bool IsGridGrain(ReadOnlySpan<byte> type) =>
        type.SequenceEqual("grid-front"u8) || (type.StartsWith("grid-"u8) && Open.Contains(Encoding.UTF8.GetString(type)));

    /// <summary>Returns whether a client may send a message to a grain type.</summary>
    /// <param name="type">The grain type.</param>
    /// <param name="isAnswer">Whether the message is a response. Grid's grains never call clients, and a forged response could complete a
    /// call between silos.</param>
    public bool MaySend(ReadOnlySpan<byte> type, bool isAnswer)
    {
        if (type.SequenceEqual("grid-front"u8))
            return !isAnswer;
        string name = Encoding.UTF8.GetString(type);
        return _known.TryGetValue(name, out bool may) ? may && !(isAnswer && Open.Contains(name)) : IsOfApplication(name);
    }

    private bool IsOfApplication(string type)
    {
        // Objects of other clients are allowed: their IDs are long and random, so the sender must have been given the ID.
        if (type.StartsWith(GrainTypePrefix.ClientPrefix, StringComparison.Ordinal))
            return true;
        if (string.IsNullOrWhiteSpace(type) || type.StartsWith(GrainTypePrefix.SystemPrefix, StringComparison.Ordinal) || Closed.Contains(type))
            return false;

        // Manifests list a generic class without its type arguments.
        GrainType known = GenericGrainType.TryParse(GrainType.Create(type), out GenericGrainType generic) ? generic.GetUnconstructedGrainType().GrainType : GrainType.Create(type);
        GrainProperties[] classes = [.. manifests.Current.AllGrainManifests.Select(manifest => manifest.Grains.GetValueOrDefault(known)).OfType<GrainProperties>()];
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
        string name = grain.Properties.GetValueOrDefault(AssemblyProperty) ?? grain.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.FullTypeName, "");
        if (name == "Grid.Silo" || name.StartsWith("Grid.Silo.", StringComparison.Ordinal))
            return true;
        if (!name.StartsWith($"{nameof(Orleans)}.", StringComparison.Ordinal))
            return false;
        Assembly? assembly = AppDomain.CurrentDomain.GetAssemblies().FirstOrDefault(loaded => loaded.GetName().Name == name);
        return assembly is null || ProductOf(assembly) == ProductOf(typeof(Grain).Assembly);
    }

    private static string? ProductOf(Assembly assembly) => assembly.GetCustomAttribute<AssemblyProductAttribute>()?.Product;
}
