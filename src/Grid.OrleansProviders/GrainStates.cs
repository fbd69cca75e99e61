using System.Buffers;
using System.Linq.Expressions;
using System.Text;
using System.Text.Json;
using Grid.Client;
using Grid.Client.Queries;
using Grid.Client.Queries.Model;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Providers;
using Orleans.Serialization;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>Finds grains by the state that they have written to a grain storage on the grid, without activating them. Thread-safe.</summary>
/// <typeparam name="TState">The type of the state. The storage must write it as JSON, as it does by default.</typeparam>
public sealed class GrainStates<TState>
{
    private readonly IKeyspace<GrainId, TState> _states;

    /// <summary>Initializes a new instance of the <see cref="GrainStates{TState}"/> class.</summary>
    /// <param name="services">The silo's services, such as a grain's <c>ServiceProvider</c>.</param>
    /// <param name="stateName">The name in <c>[PersistentState]</c>, or <c>state</c> for a <c>Grain&lt;TState&gt;</c>.</param>
    /// <param name="grainType">Considers only grains of this type. Pass it if other grains use the same state name for another type.</param>
    /// <param name="storageName">The name of the grain storage.</param>
    /// <exception cref="ArgumentException">No grain storage on the grid has this name.</exception>
    public GrainStates(
        IServiceProvider services, string stateName, GrainType? grainType = null, string storageName = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(stateName);
        if (services.GetKeyedService<IGrainStorage>(storageName) is not GridGrainStorage storage)
            throw new ArgumentException($"'{storageName}' is not a grain storage on the grid. Add it with AddGridGrainStorage.", nameof(storageName));
        QueriedStates serializer =
            new(services, storage.Serializer, grainType is null ? "" : $"{grainType}/", EntryNames.SuffixOf(stateName));
        _states = services.GetRequiredService<IGrid>().GetKeyspace<GrainId, TState>(storage.Keyspace, new KeyspaceOptions { Serializer = serializer });
    }

    /// <summary>Gets the options with which a custom grain storage serializer writes JSON. Orleans' own serializers need none.</summary>
    public JsonSerializerOptions? JsonSerializerOptions { get; init; }

    /// <summary>Starts a query on the states. Use <see cref="GridQuery{TKey, TValue}.WithKeys"/> to get the IDs of their grains.</summary>
    /// <param name="options">The options of each request.</param>
    public GridQuery<GrainId, TState> Query(CallOptions options = default) => _states.Query(JsonSerializerOptions, options);

    /// <summary>Creates an index on members of the state unless it exists, and waits until it is built.</summary>
    /// <typeparam name="TMembers">The type of the selector's result.</typeparam>
    /// <param name="members">Selects a member, or several as an anonymous object.</param>
    /// <param name="cancellationToken">Stops waiting. The index is still built.</param>
    public ValueTask<KeyspaceIndex> CreateIndexAsync<TMembers>(Expression<Func<TState, TMembers>> members, CancellationToken cancellationToken = default) =>
        _states.CreateIndexAsync(members, JsonSerializerOptions, cancellationToken);

    private sealed record QueriedStates(IServiceProvider Services, IGrainStorageSerializer States, string KeyPrefix, string KeySuffix)
        : IQueryableSerializer
    {
        private IGrainStorageSerializer Inner => (States as StateSerializer)?.Inner ?? States;

        public StoredType Describe(Type type) => Inner switch
        {
            _ when States is StateSerializer { Settings: { } settings } => NewtonsoftType.Of(type, settings),
            JsonGrainStorageSerializer => NewtonsoftType.Of(type, Options<OrleansJsonSerializerOptions>().JsonSerializerSettings),
            SystemTextJsonGrainStorageSerializer =>
                SystemTextJsonType.Of(type, Options<SystemTextJsonGrainStorageSerializerOptions>().JsonSerializerOptions),
            _ => throw new NotSupportedException(
                $"The states cannot be queried, because the JSON that {Inner.GetType().Name} writes is not known. " +
                $"Use one of Orleans' JSON serializers, or set {nameof(JsonSerializerOptions)} to the options of the serializer."),
        };

        public void Serialize<T>(T value, IBufferWriter<byte> destination) => throw new NotSupportedException("Only a grain writes its state.");

        public T Deserialize<T>(ReadOnlySpan<byte> source) => typeof(T) == typeof(GrainId)
            ? (T)(object)EntryNames.Read(Encoding.UTF8.GetString(source)).Grain
            : States.Deserialize<T>(new BinaryData(source.ToArray()))!;

        private T Options<T>()
            where T : class => Services.GetRequiredService<IOptions<T>>().Value;
    }
}
