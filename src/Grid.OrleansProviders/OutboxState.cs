using System.Reflection;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>One state of one activation, which is read before the grain is activated.</summary>
internal sealed class OutboxState<TState> : IOutboxState<TState>
{
    private readonly GridGrainStorage _storage;
    private readonly string _name;
    private readonly GrainId _grain;
    private readonly GrainState<TState> _state = new();

    public OutboxState(GridGrainStorage storage, string name, IGrainContext grain)
    {
        _storage = storage;
        _name = name;
        _grain = grain.GrainId;
        grain.ObservableLifecycle.Subscribe($"{nameof(OutboxState<>)}.{name}", GrainLifecycleStage.SetupState, ReadStateAsync);
    }

    public TState State
    {
        get => _state.State!;
        set => _state.State = value;
    }

    public string? Etag => _state.ETag;

    public bool RecordExists => _state.RecordExists;

    public Task ReadStateAsync() => ReadStateAsync(CancellationToken.None);

    public Task ReadStateAsync(CancellationToken cancellationToken) => _storage.ReadStateAsync(_name, _grain, _state, cancellationToken);

    public Task WriteStateAsync() => WriteStateAsync(CancellationToken.None);

    public Task WriteStateAsync(CancellationToken cancellationToken) => _storage.WriteStateAsync(_name, _grain, _state, cancellationToken);

    public Task WriteStateAsync(Func<IGridTransaction, Task> body, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        return _storage.WriteStateAsync(_name, _grain, _state, body, cancellationToken);
    }

    public Task ClearStateAsync() => ClearStateAsync(CancellationToken.None);

    public Task ClearStateAsync(CancellationToken cancellationToken) => _storage.ClearStateAsync(_name, _grain, _state, cancellationToken);
}

/// <summary>Creates the constructor arguments that have an <see cref="OutboxStateAttribute"/>.</summary>
internal sealed class OutboxStateMapper : IAttributeToFactoryMapper<OutboxStateAttribute>
{
    public Factory<IGrainContext, object> GetFactory(ParameterInfo parameter, OutboxStateAttribute metadata)
    {
        Type declared = parameter.ParameterType;
        if (!declared.IsGenericType || declared.GetGenericTypeDefinition() != typeof(IOutboxState<>))
            throw new ArgumentException($"Parameter '{parameter.Name}' has [OutboxState], so it must be an IOutboxState<T>.", nameof(parameter));
        Type type = typeof(OutboxState<>).MakeGenericType(declared.GenericTypeArguments);
        string storageName = metadata.StorageName ?? ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
        return grain => grain.ActivationServices.GetKeyedService<IGrainStorage>(storageName) is GridGrainStorage storage
            ? Activator.CreateInstance(type, storage, metadata.StateName, grain)!
            : throw new BadProviderConfigException(
                $"State '{metadata.StateName}' of grain {grain.GrainId} has [OutboxState], but '{storageName}' is not a grain storage on " +
                "the grid. Add it with AddGridGrainStorage.");
    }
}
