using System.Reflection;
using Orleans.Metadata;
using Orleans.Placement;
using Orleans.Providers;

namespace Grid.OrleansProviders;

/// <summary>
/// Activates a grain on the silo with the primary of its state, which saves a round trip in each write of that state. The state must be in
/// a grain storage on the grid.
/// </summary>
/// <remarks>
/// <para>
/// A placement hint takes precedence. The silo's default placement decides if the primary is unknown, or if its silo is draining, suspended,
/// demoted, overloaded, incompatible with the grain or excluded by a placement filter. An activation stays when the primary moves.
/// </para>
/// <para>A silo fails to start if the state is ambiguous, or if the class also has a <see cref="PlacementAttribute"/>.</para>
/// </remarks>
/// <param name="stateName">
/// The name of the state. It is optional if the class has one state, as a constructor parameter or as a <see cref="Grain{TGrainState}"/>,
/// whose state is named <c>state</c>.
/// </param>
/// <param name="storageName">
/// The name of the state's storage. It is needed if several states have the same name, or if the grain creates the state in its own code.
/// The default storage is named <c>Default</c>.
/// </param>
[AttributeUsage(AttributeTargets.Class)]
public sealed class PlaceWithStateAttribute(string? stateName = null, string? storageName = null)
    : Attribute, IGrainPropertiesProviderAttribute
{
    /// <summary>Gets the name of the state, or null for the grain's only state.</summary>
    public string? StateName => stateName;

    /// <summary>Gets the name of the grain storage, or null for the one that the state declares.</summary>
    public string? StorageName => storageName;

    /// <inheritdoc/>
    /// <exception cref="InvalidOperationException">The attribute does not select one state, or the class has another placement.</exception>
    public void Populate(IServiceProvider services, Type grainClass, GrainType grainType, Dictionary<string, string> properties)
    {
        ArgumentNullException.ThrowIfNull(grainClass);
        ArgumentNullException.ThrowIfNull(properties);
        if (grainClass.GetCustomAttributes<PlacementAttribute>().FirstOrDefault() is { } other)
            throw new InvalidOperationException($"{grainClass} has both [PlaceWithState] and {other.GetType().Name}. Remove one of them.");
        (string state, string storage) = SelectState(grainClass);
        properties[StatePlacement.StateProperty] = state;
        properties[StatePlacement.StorageProperty] = storage;
    }

    private static IEnumerable<(string State, string? Written, string Storage)> FindStates(Type grainClass)
    {
        IEnumerable<ParameterInfo> parameters = grainClass.GetConstructors().SelectMany(static constructor => constructor.GetParameters());
        foreach (ParameterInfo parameter in parameters)
        {
            foreach (Attribute facet in parameter.GetCustomAttributes())
            {
                // Orleans names a state without a name after its parameter.
                if (facet is IPersistentStateConfiguration { StateName: var name } persistent)
                    yield return (string.IsNullOrEmpty(name) ? parameter.Name! : name, name, OrDefault(persistent.StorageName));
                else if (facet is OutboxStateAttribute outbox)
                    yield return (outbox.StateName, outbox.StateName, OrDefault(outbox.StorageName));
            }
        }

        for (Type? type = grainClass; type is not null; type = type.BaseType)
        {
            if (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Grain<>))
                yield return ("state", "state", OrDefault(grainClass.GetCustomAttribute<StorageProviderAttribute>()?.ProviderName));
        }
    }

    private static string OrDefault(string? storage) =>
        string.IsNullOrWhiteSpace(storage) ? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME : storage;

    private (string State, string Storage) SelectState(Type grainClass)
    {
        (string State, string? Written, string Storage)[] declared = [.. FindStates(grainClass)];
        if (declared.Where(Matches).Select(static one => (one.State, one.Storage)).Distinct().ToArray() is [var only])
            return only;
        if (stateName is not null && storageName is not null)
            return (stateName, OrDefault(storageName));
        string known = string.Join(
            ", ", declared.Select(static one => $"'{one.State}' in '{one.Storage}'").Distinct().DefaultIfEmpty("none"));
        throw new InvalidOperationException(
            $"[PlaceWithState] on {grainClass} must select exactly one state. Its declared states: {known}. " +
            "Pass the name of the state, and the name of its storage unless one declared state has that name.");

        bool Matches((string State, string? Written, string Storage) one) =>
            (stateName is null || one.State == stateName || one.Written == stateName)
            && (storageName is null || one.Storage == OrDefault(storageName));
    }
}
