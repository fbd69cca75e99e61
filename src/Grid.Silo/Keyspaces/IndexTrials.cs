using System.Collections.Concurrent;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Queries;
using Grid.Node.Copies;
using Grid.Node.Time;
using Grid.Replication.Copies;
using Grid.Replication.Layout;
using Grid.Silo.Copies;
using Grid.Silo.Events;
using Grid.Silo.Resources;
using Grid.Storage;
using Grid.Storage.SecondaryIndexes;
using Microsoft.Extensions.Logging;
using static Grid.Silo.Copies.MemoryText;

namespace Grid.Silo.Keyspaces;

/// <summary>
/// Keeps a new index from stopping this silo's writes. It estimates the index first, and drops one that turns out not to fit.
/// </summary>
/// <remarks>
/// An index is on trial from its check until this silo has built it once, or until its uniqueness is verified. No other index is ever
/// dropped, because applications may rely on it. Thread-safe.
/// </remarks>
internal sealed partial class IndexTrials(
    ClusterKeyspaces keyspaces,
    CopyHost host,
    DataMemory memory,
    SiloConditions conditions,
    EventRing events,
    TimeProvider time,
    ILogger<IndexTrials> logger)
{
    /// <summary>An index below 1/N of the limit is accepted even by a full silo, because applications declare indexes at startup.</summary>
    private const int NegligiblePart = 256;

    /// <summary>The time within which a checked index is stored, unless it was refused.</summary>
    private const int StoreMs = 60_000;

    private static readonly TimeSpan ReportTime = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<(string Keyspace, string Name), (bool IsForced, long SinceMs)> _trials = new();

    private long NegligibleBytes => memory.LimitBytes / NegligiblePart;

    /// <summary>Starts the trial of an index that is about to be stored. Returns the reason why it does not fit, or null.</summary>
    public string? Begin(string keyspace, IndexDefinition definition, bool isForced)
    {
        RemoveUnstored();
        if (!isForced)
        {
            IndexEstimate estimate = new(definition);
            long bytes = SumNonEvictable(keyspace, estimate.BytesOf), freeBytes = memory.MeasureFreeBytes();
            if (bytes > Math.Max(freeBytes, NegligibleBytes))
                return $"it needs at least {MiB(bytes)} on silo {conditions.SiloName}, which has {MiB(Math.Max(freeBytes, 0))} free";
        }

        _trials[(keyspace, definition.Name)] = (isForced, time.NowMs);
        conditions.Clear(Condition.IndexDropped, $"{keyspace}/{definition.Name}");
        return null;
    }

    /// <summary>Ends the trials of indexes that every copy has built.</summary>
    public void OnBuilt(Dictionary<string, IndexDefinition[]> built)
    {
        foreach ((string keyspace, string name) in _trials.Keys.Where(trial => Find(built, trial) is not null))
            _trials.TryRemove((keyspace, name), out _);
    }

    /// <summary>Drops an index that is on trial and does not fit, from the whole cluster. The builder must wait meanwhile.</summary>
    /// <returns>Whether there was such an index. It may still exist, if the metadata store has failed.</returns>
    public async Task<bool> DropOversizedAsync(Dictionary<string, IndexDefinition[]> definitions)
    {
        foreach (((string keyspace, string name) trial, (bool isForced, _)) in _trials)
        {
            if (Find(definitions, trial) is not { } definition || !IsProvisional(definition))
                continue;
            if (!IsOversized(trial.keyspace, definition, extrapolates: !isForced))
                continue;
            await DropAsync(trial);
            return true;
        }

        return false;
    }

    /// <summary>
    /// Decides the trial of a unique index before applications can rely on it, although a replica here may still be building it.
    /// </summary>
    /// <returns>Whether the index does not fit. It is dropped then, unless the metadata store has failed.</returns>
    public async Task<bool> DecideAsync(string keyspace, string name)
    {
        (string, string) trial = (keyspace, name);
        if (!_trials.ContainsKey(trial) || Find(IndexRules.Decode(keyspaces.State), trial) is not { } definition)
            return false;
        if (!IsOversized(keyspace, definition, extrapolates: true))
            return false;
        await DropAsync(trial);
        return true;
    }

    /// <summary>A unique index promises nothing until it is verified.</summary>
    private static bool IsProvisional(IndexDefinition definition) => definition.Unique is not { IsVerified: true };

    private static IndexDefinition? Find(Dictionary<string, IndexDefinition[]> definitions, (string Keyspace, string Name) index) =>
        Array.Find(definitions.GetValueOrDefault(index.Keyspace, []), definition => definition.Name == index.Name);

    private static KeyspacesState? DropIfProvisional(KeyspacesState state, (string Keyspace, string Name) index) =>
        Find(IndexRules.Decode(state), index) is { } definition && IsProvisional(definition)
            ? IndexRules.Change(state, index.Keyspace, index.Name, definition: null)
            : null;

    private async Task DropAsync((string Keyspace, string Name) trial)
    {
        try
        {
            if (await keyspaces.ChangeIndexesAsync(state => DropIfProvisional(state, trial)))
                Report(trial.Keyspace, trial.Name);
            _trials.TryRemove(trial, out _);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            // Each storage provider has its own exception types.
            LogNotDropped(failure, trial.Name, trial.Keyspace);
        }
    }

    /// <summary>Extrapolating its growth so far drops an index before it has displaced the caches.</summary>
    private bool IsOversized(string keyspace, IndexDefinition definition, bool extrapolates)
    {
        double coveredEntries = 0, entries = 0;
        long bytes = SumNonEvictable(keyspace, (_, data) =>
        {
            SecondaryIndex? index = Array.Find(data.Indexes, index => index.Definition.Equals(definition));
            entries += data.Entries;
            coveredEntries += index is null ? 0 : data.Entries * (index.IsReady ? 1 : index.BuiltTo / (double)ulong.MaxValue);
            return index?.Bytes ?? 0;
        });
        if (bytes <= NegligibleBytes)
            return false;
        bool hasSample = extrapolates && coveredEntries >= Math.Max(entries / 16, 256);
        double missingBytes = hasSample ? bytes * ((entries / coveredEntries) - 1) : 0;
        return memory.UsedBytes + missingBytes > CopySize.MaxFill * memory.LimitBytes && missingBytes > memory.MeasureFreeBytes();
    }

    /// <summary>
    /// Adds up a size over the copies of a keyspace. The index of a cache shrinks with its entries, so that part does not count.
    /// </summary>
    private long SumNonEvictable(string keyspace, Func<ShardStore, Keyspace, long> measure) => host.All.Sum(hosted => hosted.Use(copy =>
        !hosted.IsFreed && copy is { State: CopyState.Complete, HasOpenCall: false } && copy.Store.Find(keyspace) is { } data
            ? (long)(measure(copy.Store, data) * memory.NonEvictableShareOf(keyspace, data.Statistics))
            : 0));

    private void RemoveUnstored()
    {
        Dictionary<string, IndexDefinition[]> stored = IndexRules.Decode(keyspaces.State);
        foreach (((string, string) trial, (_, long sinceMs)) in _trials)
        {
            if (time.NowMs - sinceMs > StoreMs && Find(stored, trial) is null)
                _trials.TryRemove(trial, out _);
        }
    }

    private void Report(string keyspace, string name)
    {
        string problem = $"The new index '{name}' of keyspace '{keyspace}' was dropped, because it does not fit in the " +
            $"{MiB(memory.LimitBytes)} of silo {conditions.SiloName}.";
        LogDropped(name, keyspace);
        events.Add(EventKind.Failure, EventSeverity.Error, $"dropped the new index '{name}' of keyspace '{keyspace}' for lack of memory");
        conditions.Raise(Condition.IndexDropped, $"{keyspace}/{name}", problem, ReportTime);
    }

    [LoggerMessage(EventId = 2020, Level = LogLevel.Error,
        Message = "Dropped the new index '{Index}' of keyspace '{Keyspace}', because it does not fit in this silo's memory")]
    private partial void LogDropped(string index, string keyspace);

    [LoggerMessage(EventId = 2021, Level = LogLevel.Warning,
        Message = "Failed to drop the index '{Index}' of keyspace '{Keyspace}', which does not fit in this silo's memory; retrying")]
    private partial void LogNotDropped(Exception failure, string index, string keyspace);
}
