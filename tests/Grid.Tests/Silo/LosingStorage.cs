using Grid.Replication.Records;
using Grid.Silo.Metadata;
using Orleans.Storage;

namespace Grid.Tests.Silo;

/// <summary>A single-value store that can lose its value or hang. Hung calls return only when <see cref="Hung"/> completes.</summary>
internal sealed class LosingStorage : IGrainStorage
{
    private int _tag;

    public object? Value
    {
        get;
        set
        {
            field = value;
            _tag++;
        }
    }

    public string Tag => $"{_tag}";

    /// <summary>The number of upcoming calls that hang.</summary>
    public int Hangs { get; set; }

    /// <summary>The signal that hung calls wait for.</summary>
    public TaskCompletionSource Hung { get; } = new();

    /// <summary>A hook that runs during each write.</summary>
    public Action? Writes { get; set; }

    public Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        if (Hangs-- > 0)
            return Hung.Task;
        if (Value is T value)
            (grainState.State, grainState.ETag, grainState.RecordExists) = (value, Tag, true);
        return Task.CompletedTask;
    }

    public Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        Writes?.Invoke();
        if (Hangs-- > 0)
            return Hung.Task;
        if (grainState.ETag != (Value is null ? null : Tag))
            throw new InconsistentStateException("It was changed by another writer.");
        Value = grainState.State;
        grainState.ETag = Tag;
        return Task.CompletedTask;
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) => throw new NotSupportedException();
}

/// <summary>Reports the epoch of the local primary. By default there is none.</summary>
internal sealed class PresentPrimary : IRecordWitness
{
    public long PrimaryEpoch { get; set; }

    public bool Confirms(ShardRecord record) => record.Epoch == PrimaryEpoch;
}
