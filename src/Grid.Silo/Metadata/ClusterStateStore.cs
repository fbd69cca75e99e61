using Grid.Consensus;
using Grid.Formats.Operations;
using Grid.Silo.Metadata.Migration;
using Grid.Silo.Records;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>Stores the cluster state in the metadata store as one value that is updated by compare-and-set.</summary>
/// <remarks>
/// Version 0.1.0 knows no format level, but refuses to start on metadata with another cluster ID, and prints that ID. Above the initial
/// level, the stored ID therefore ends with a request to upgrade. Callers of this class never see that suffix.
/// </remarks>
internal sealed class ClusterStateStore(IServiceProvider services, string storage, SiloFormat format)
{
    private const string LevelSuffix = " (format level ";
    private const string StateName = "cluster";
    private static readonly GrainId Id = GrainId.Create("grid-cluster", "0");

    private readonly MovingStorage _storage = RecordStorages.Open(services, storage);

    /// <summary>The format level of this silo.</summary>
    public SiloFormat Format => format;

    /// <summary>Whether the metadata is in the first silo's memory and is lost only with that silo.</summary>
    public bool IsDevelopment => _storage.Present is DevelopmentGrainStorage;

    /// <summary>Whether the silos host the store, so that it cannot be emptied while they run.</summary>
    public bool IsOfSilos => _storage.Present is DevelopmentGrainStorage or RegisterGrainStorage;

    /// <summary>Reads the state. <see cref="ClusterState.ShardCount"/> is 0 if there is none.</summary>
    public async Task<StoredCluster> ReadAsync()
    {
        StoredCluster state = new();
        await StoreAttempt.RunAsync(cancellation => _storage.ReadStateAsync(StateName, Id, state, cancellation), StoreAttempt.TimeMax);
        if (state.State.RequiredFormatLevel > FormatLevels.Initial
            && state.State.ClusterId.LastIndexOf(LevelSuffix, StringComparison.Ordinal) is >= 0 and var suffix)
        {
            state.State = state.State.Copy();
            state.State.ClusterId = state.State.ClusterId[..suffix];
        }

        return state;
    }

    /// <summary>Migrates the state to the next store.</summary>
    /// <returns>False if there is no cluster, or if the state was lost and the silos have yet to restore it.</returns>
    public async Task<bool> MoveAsync()
    {
        bool isThere = false;
        await StoreAttempt.RunAsync(async cancellation => isThere = await _storage.MoveAsync<ClusterState>(StateName, Id, cancellation), StoreAttempt.TimeMax);
        return isThere;
    }

    /// <summary>Returns whether the state has been migrated to the next store.</summary>
    public async Task<bool> HasMovedAsync()
    {
        bool hasMoved = false;
        await StoreAttempt.RunAsync(async cancellation => hasMoved = await _storage.HasMovedAsync<ClusterState>(StateName, Id, cancellation), StoreAttempt.TimeMax);
        return hasMoved;
    }

    /// <summary>Replaces the state that was read. The format level of a cluster is never lowered, even after a loss.</summary>
    /// <exception cref="InconsistentStateException">The state has changed since it was read.</exception>
    public async Task WriteAsync(StoredCluster read, ClusterState next)
    {
        int level = Math.Max(format.Level, Math.Max(read.State.FormatLevel, next.FormatLevel));
        if (next.Bootstrapped && level > FormatLevels.Initial)
            next.FormatLevel = level;
        ClusterState stored = next.Copy();
        if (next.RequiredFormatLevel > FormatLevels.Initial)
        {
            string version = FormatLevels.FirstVersionOf(next.RequiredFormatLevel);
            stored.ClusterId += $"{LevelSuffix}{next.RequiredFormatLevel}: this silo is too old; upgrade it to Grid {version} or later)";
        }

        StoredCluster state = new() { State = stored, ETag = read.ETag, RecordExists = read.RecordExists };
        await StoreAttempt.RunAsync(cancellation => _storage.WriteStateAsync(StateName, Id, state, cancellation), StoreAttempt.TimeMax);
        (read.State, read.ETag, read.RecordExists) = (next, state.ETag, true);
    }
}

/// <summary>The cluster state with its ETag.</summary>
internal sealed class StoredCluster : StoredValue<ClusterState>
{
    /// <summary>Whether a cluster exists or is being bootstrapped.</summary>
    public bool IsThere => State.ShardCount != 0;
}
