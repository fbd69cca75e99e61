using System.Reflection;
using Grid.Client;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Storage;

namespace Grid.OrleansProviders;

/// <summary>One state of one activation, which is read before the grain is activated.</summary>
/// <remarks>
/// The changes of a failed or unfinished transaction must not be stored by another write, which lacks their events. They are not rolled
/// back, because the application may undo them itself or retry the write.
/// </remarks>
internal sealed class OutboxState<TState> : IOutboxState<TState>
{
    private readonly GridGrainStorage _storage;
    private readonly string _name;
    private readonly IGrainContext _grain;
    private readonly GrainState<TState> _state = new();
    private Write? _inFlight;
    private Write? _failed;
    private int _reads;

    public OutboxState(GridGrainStorage storage, string name, IGrainContext grain)
    {
        _storage = storage;
        _name = name;
        _grain = grain;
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

    public async Task ReadStateAsync(CancellationToken cancellationToken)
    {
        _reads++;
        try
        {
            await _storage.ReadStateAsync(_name, _grain.GrainId, _state, cancellationToken);
            _failed = null;
        }
        finally
        {
            _reads--;
            DeactivateIfFailed();
        }
    }

    public Task WriteStateAsync() => WriteStateAsync(CancellationToken.None);

    public Task WriteStateAsync(CancellationToken cancellationToken) => _inFlight is null && _failed is null
        ? _storage.WriteStateAsync(_name, _grain.GrainId, _state, cancellationToken)
        : Task.FromException(Refusal());

    public Task WriteStateAsync(Func<IGridTransaction, Task> body, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(body);
        TaskCompletionSource result = new();
        _ = CompleteAsync(WriteAsync(body, cancellationToken));
        return result.Task;

        async Task CompleteAsync(Task writing)
        {
            await writing.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);

            // The caller continues inside this call, so a grain that reads its state or retries at once stays active.
            result.SetFromTask(writing);
            DeactivateIfFailed();
        }
    }

    public Task ClearStateAsync() => ClearStateAsync(CancellationToken.None);

    public async Task ClearStateAsync(CancellationToken cancellationToken)
    {
        await _storage.ClearStateAsync(_name, _grain.GrainId, _state, cancellationToken);
        _failed = null;
    }

    private async Task WriteAsync(Func<IGridTransaction, Task> body, CancellationToken token)
    {
        Write? write = null;
        try
        {
            byte[] state = _storage.Serializer.Serialize(_state.State).ToArray();
            if (_inFlight is not null || _failed?.IsRepeatedBy(state, body) == false)
                throw Refusal();
            _failed = null;
            _inFlight = write = new Write(state, body);
            await _storage.WriteStateAsync(_name, _grain.GrainId, _state, state, body, token);
        }
        catch
        {
            // After two different failures, no single retry has all the events.
            _failed = _failed is null && write is not null ? write : new Write([], Body: null);
            throw;
        }
        finally
        {
            if (write is not null)
                _inFlight = null;
        }
    }

    private void DeactivateIfFailed()
    {
        if (_failed is not null && _inFlight is null && _reads == 0)
            _grain.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationError, $"A write of state '{_name}' has failed."));
    }

    private InconsistentStateException Refusal() => new(
        $"State '{_name}' of grain {_grain.GrainId} was not written, because it has the changes of an earlier write that has failed or " +
        "is still in progress, whose events would be missing. Await each write, and call ReadStateAsync after a failure.");

    private sealed record Write(byte[] State, Delegate? Body)
    {
        public bool IsRepeatedBy(byte[] state, Delegate body) => body.Method == Body?.Method && state.AsSpan().SequenceEqual(State);
    }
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
