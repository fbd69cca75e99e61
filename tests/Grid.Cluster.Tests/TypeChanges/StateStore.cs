using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.OrleansProviders;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization;
using Orleans.Serialization.Serializers;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;

namespace Grid.Cluster.Tests.TypeChanges;

/// <summary>A grain storage on an in-process grid, with the default serializer of a silo.</summary>
internal sealed class StateStore
{
    private static readonly GrainId Grain = GrainId.Create("customer", "ada");

    private readonly GridGrainStorage _storage;

    /// <param name="host">A grid with the services of <see cref="AddTo"/>.</param>
    public StateStore(ObservedGrid host)
    {
        Original = new JsonGrainStorageSerializer(new(host.Services.GetRequiredService<IOptions<OrleansJsonSerializerOptions>>()));
        IKeyspace<byte[], byte[]> states = host.Grid.GetKeyspace<byte[], byte[]>("states");
        StateSerializer serializer = new(Original, host.Services, Keyspace.GuardOf(states.Bytes), "Default");
        _storage = new(host.Grid, states, serializer, host.Services.GetRequiredService<IActivatorProvider>());
    }

    /// <summary>Orleans' own serializer, which the earlier releases of Grid use.</summary>
    public IGrainStorageSerializer Original { get; }

    public IGrainStorageSerializer Serializer => _storage.Serializer;

    /// <summary>Adds the binder and the converters that need no silo.</summary>
    public static void AddTo(IServiceCollection services) => services.AddSerializer().AddOptions<OrleansJsonSerializerOptions>()
        .PostConfigure<TypeResolver>(static (options, types) =>
        {
            options.JsonSerializerSettings.SerializationBinder = new OrleansJsonSerializationBinder(types);
            options.JsonSerializerSettings.Converters.Add(new IPAddressConverter());
            options.JsonSerializerSettings.Converters.Add(new GrainIdConverter());
        });

    /// <summary>Writes a state that doesn't exist yet.</summary>
    public Task WriteAsync<T>(string name, T state) => _storage.WriteStateAsync(name, Grain, new GrainState<T>(state));

    public async Task<T> ReadAsync<T>(string name)
    {
        GrainState<T> state = new();
        await _storage.ReadStateAsync(name, Grain, state);
        return state.State!;
    }
}
