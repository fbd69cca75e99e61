using System.Security.Cryptography;
using System.Text;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>The follower's side of a planned promotion, up to its decision: it freezes the source and applies the last changes.</summary>
/// <remarks>
/// The source stays frozen until the follower reports the outcome. A run thaws it only if the promotion can no longer be decided: its
/// attempt has failed, or belongs to an earlier run. Thread-safe.
/// </remarks>
internal sealed class PlannedSwitch(RegionPair pair, ChangeStream stream, TimeProvider time)
{
    private static readonly TimeSpan ThawTime = TimeSpan.FromSeconds(5);

    /// <summary>How long a run may outlive a successful drain. The promotion ends it long before, unless its decision could not be stored.</summary>
    private static readonly TimeSpan DecisionTime = TimeSpan.FromSeconds(20);

    private int _attempts;
    private SwitchAttempt? _current;
    private long _drainedAt;

    /// <summary>Returns an attempt of a link's current run. The source learns only a hash of the link's token.</summary>
    public static SwitchAttempt AttemptOf(FollowLink link, int number) =>
        new(Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(link.Token)), 0, 8), link.Run, number);

    public async Task<string[]> DrainAsync(PromoteRequest request, CancellationToken cancellation)
    {
        Dictionary<string, string> secrets = new(request.ReverseSecrets);
        string? reverse = request.Reverse is null ? null : FollowSources.RemoveCredentials(request.Reverse, secrets);
        SwitchAttempt attempt = AttemptOf(pair.Link, Interlocked.Increment(ref _attempts));
        if (Interlocked.CompareExchange(ref _current, attempt, null) is not null)
            throw new InvalidOperationException("A switch is already in progress.");
        try
        {
            // All that can be slow happens before the freeze.
            RegionDescription source = await pair.DescribeSourceAsync(cancellation);
            RegionDescription own = await EpochSkip.RunAsync(
                pair.Target, pair.Local, head => (source.Heads[head.Shard].Mark, source.Heads[head.Shard].Epoch), EpochGap.ToPass, cancellation);
            await CatchUpAsync(cancellation);
            SwitchRequest freeze = new()
            {
                Attempt = attempt,
                Name = pair.Link.Name,
                Keyspaces = pair.Keyspaces,
                Reverse = reverse,
                ReverseSecrets = secrets,
                DataId = own.DataId,
                Epoch = own.HighestEpoch,
            };
            await pair.Source.WaitAsync(pair.Source.Grain.FreezeAsync(freeze), cancellation);
            await CatchUpAsync(cancellation);
        }
        catch
        {
            Volatile.Write(ref _current, null);
            using CancellationTokenSource deadline = new(ThawTime, time);
            await ThawAsync(attempt, deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }

        Volatile.Write(ref _drainedAt, time.GetTimestamp());
        return reverse is null
            ? ["No write was lost. The former source stays read-only and follows nothing, because --reverse was not given."]
            : [$"No write was lost. The former source now follows this cluster at {reverse}."];
    }

    /// <summary>Whether a drain has succeeded without a promotion, so that only a new run can thaw the source.</summary>
    public bool IsOverdue => Volatile.Read(ref _drainedAt) is not 0 and var drainedAt && time.GetElapsedTime(drainedAt) > DecisionTime;

    public async Task ThawAbandonedAsync(RegionDescription source, CancellationToken cancellation)
    {
        SwitchAttempt own = AttemptOf(pair.Link, number: 0);
        foreach (SwitchAttempt freeze in source.Freezes)
        {
            if (freeze.Follower == own.Follower && freeze.Run <= own.Run && freeze != Volatile.Read(ref _current))
                await ThawAsync(freeze, cancellation);
        }
    }

    private async Task CatchUpAsync(CancellationToken cancellation) =>
        await stream.WaitAsync(await pair.Source.TakeCutAsync(cancellation), cancellation);

    private async Task ThawAsync(SwitchAttempt attempt, CancellationToken cancellation) =>
        await pair.Source.WaitAsync(pair.Source.Grain.ThawAsync(attempt), cancellation);
}
