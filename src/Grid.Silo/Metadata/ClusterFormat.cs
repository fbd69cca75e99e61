using Grid.Client.Contracts;
using Grid.Formats.Operations;
using Grid.Silo.Records;
using Microsoft.Extensions.Logging;
using Orleans.Storage;

namespace Grid.Silo.Metadata;

/// <summary>Raises the cluster's format level when all silos support it.</summary>
/// <remarks>
/// An older silo can join at any moment, so the level is first stored as pending, which keeps older silos from starting. The membership
/// is read after that, and the level is established by a compare-and-set on the same pending state. Every older silo is therefore either
/// in that membership or refused at its start. Any number of silos can do this concurrently. The second write must fail
/// if anything followed the first, so this class writes the state itself, whereas <see cref="ClusterValue{T}"/> would retry. Thread-safe.
/// </remarks>
internal sealed partial class ClusterFormat(ClusterBootstrap bootstrap, ISiloRoster roster, TimeProvider time, ILogger<ClusterFormat> logger)
{
    private const int MaxAttempts = 10;

    /// <summary>The minimum time between two background attempts, each of which reads the membership table.</summary>
    private static readonly TimeSpan BackgroundInterval = TimeSpan.FromSeconds(1);

    /// <summary>How long a refusal is taken for the present state of the cluster.</summary>
    private static readonly TimeSpan RefusalLifetime = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();
    private readonly Attempt[] _attempts = new Attempt[FormatLevels.Supported + 1];
    private volatile int _announcedLevel;

    /// <summary>The level that this silo has announced to the others. Before that, some of them might still reject its formats.</summary>
    public int AnnouncedLevel => _announcedLevel;

    /// <summary>Raises the level to at least <paramref name="level"/>. Concurrent callers share one attempt.</summary>
    /// <returns>Null if the cluster has the level.</returns>
    public Task<FormatLevelRefusal?> RaiseAsync(int level)
    {
        lock (_lock)
        {
            ref Attempt attempt = ref _attempts[level];
            if (attempt.Task is not { IsCompleted: false })
                (attempt.Task, attempt.StartedAt) = (Task.Run(() => RaiseAndAnnounceAsync(level)), time.GetTimestamp());
            return attempt.Task;
        }
    }

    /// <summary>Starts raising the level unless that was tried a moment ago. It never blocks, so a primary can call it.</summary>
    /// <returns>The reason why a recent attempt was refused, if that needs an operator, and otherwise null.</returns>
    public string? RaiseInBackground(int level)
    {
        lock (_lock)
        {
            ref Attempt attempt = ref _attempts[level];
            if (attempt.Task is { IsCompletedSuccessfully: true } last)
                (attempt.Obstacle, attempt.RefusedAt) = (last.Result is { IsTransient: false } ? last.Result.Reason : null, attempt.StartedAt);
            if (attempt.Task is null || time.GetElapsedTime(attempt.StartedAt) >= BackgroundInterval)
                _ = RaiseAsync(level);
            return time.GetElapsedTime(attempt.RefusedAt) < RefusalLifetime ? attempt.Obstacle : null;
        }
    }

    private async Task<FormatLevelRefusal?> RaiseAndAnnounceAsync(int level)
    {
        if (bootstrap.Store.Format.Level < level && await EstablishAsync(level) is { } refusal)
            return refusal;
        _ = bootstrap.Store.Format.Adopt(level);
        level = bootstrap.Store.Format.Level;
        await roster.AnnounceLevelAsync(level);
        lock (_lock)
            _announcedLevel = Math.Max(_announcedLevel, level);
        return null;
    }

    private async Task<FormatLevelRefusal?> EstablishAsync(int level)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await TryEstablishAsync(level);
            }
            catch (InconsistentStateException) when (attempt < MaxAttempts)
            {
                // Another silo changed the state, probably for the same purpose.
            }
            catch (Exception failure)
            {
                // Each storage provider has its own exceptions.
                return new FormatLevelRefusal($"the cluster metadata is unavailable: {failure.Message}", IsTransient: true);
            }
        }
    }

    private async Task<FormatLevelRefusal?> TryEstablishAsync(int level)
    {
        StoredValue<ClusterState> stored = await bootstrap.Store.ReadAsync();
        if (stored.State.FormatLevel >= level)
            return null;
        if (!stored.State.Bootstrapped || bootstrap.Owner.WhyForeign(stored.State) is not null)
            return new FormatLevelRefusal("the metadata store has no state for this cluster yet", IsTransient: true);
        if (stored.State.PendingFormatLevel != level)
        {
            // In a cluster with older silos, nothing is written at all.
            if (await CheckSilosAsync(level) is { } early)
                return early;
            await WriteAsync(stored, stored.State.FormatLevel, pendingLevel: level);
        }

        FormatLevelRefusal? refusal = await CheckSilosAsync(level);
        await WriteAsync(stored, refusal is null ? level : stored.State.FormatLevel, pendingLevel: 0);
        if (refusal is null)
            LogRaised(level);
        return refusal;
    }

    private Task WriteAsync(StoredValue<ClusterState> stored, int level, int pendingLevel)
    {
        ClusterState next = bootstrap.Owner.Sign(stored.State.Copy());
        (next.FormatLevel, next.PendingFormatLevel) = (level, pendingLevel);
        return bootstrap.Store.WriteAsync(stored, next);
    }

    /// <summary>Returns null if all silos support a level.</summary>
    /// <remarks>A joining silo need not respond: if it is too old, it is refused when it reads the state.</remarks>
    public async Task<FormatLevelRefusal?> CheckSilosAsync(int level)
    {
        RosterSilo[] silos = await roster.ReadAsync();
        int?[] levels = await Task.WhenAll(silos.Select(silo => roster.GetSupportedLevelAsync(silo.Silo)));
        string[] outdated = [.. silos.Where((_, i) => levels[i] < level).Select(static silo => silo.Endpoint)];
        string[] silent = [.. silos.Where((silo, i) => levels[i] is null && !silo.IsJoining).Select(static silo => silo.Endpoint)];
        return outdated.Length > 0 ? FormatLevelRefusal.Outdated(level, outdated)
            : silent.Length > 0 ? new FormatLevelRefusal($"these silos did not report their version: {string.Join(", ", silent)}", IsTransient: true)
            : null;
    }

    [LoggerMessage(EventId = 2240, Level = LogLevel.Information,
        Message = "Raised the cluster's format level to {FormatLevel}; silos that do not support it can no longer start")]
    private partial void LogRaised(int formatLevel);

    /// <summary>The latest attempt to reach one level.</summary>
    private struct Attempt
    {
        public Task<FormatLevelRefusal?>? Task;
        public long StartedAt;
        public string? Obstacle;
        public long RefusedAt;
    }
}
