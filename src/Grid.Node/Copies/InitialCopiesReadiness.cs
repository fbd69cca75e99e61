using Grid.Replication.Copies;
using Grid.Replication.Replica;

namespace Grid.Node.Copies;

/// <summary>The part of a copy in its silo's readiness.</summary>
internal enum CopyProgress
{
    Loading,
    Serving,

    /// <summary>Its shard does not need it, and it may wait for the silo's whole trial; see <see cref="SpareState"/>.</summary>
    Spare,
}

/// <summary>
/// Tracks whether the copies that a silo receives on joining are in sync. A rolling restart must wait until they are. The result is
/// latched, because a later full sync of one copy does not make the silo unready.
/// </summary>
/// <remarks>Thread-safe. The host polls the primaries, because a replica does not know whether it is in sync.</remarks>
internal sealed class InitialCopiesReadiness(Func<IEnumerable<CopyProgress>> readCopies, TimeProvider time)
{
    private const string Waiting = "the silo is waiting for its initial copies";

    /// <summary>
    /// How long all copies must have been serving if the primaries do not confirm that no more will follow. A shard without a primary
    /// cannot confirm it.
    /// </summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(1);

    /// <summary>How long a silo without copies waits to receive one from the rebalancer.</summary>
    private static readonly TimeSpan EmptyTime = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private long _quietSince;
    private string? _primariesObstacle = Waiting;

    /// <summary>Occurs on any thread when a copy may have begun to serve. Handlers must not block.</summary>
    public event Action? CopyChanged;

    /// <summary>Whether all copies were serving at the last evaluation, so that only the primaries' confirmation is missing.</summary>
    public bool AwaitsPrimaries { get; private set; }

    /// <summary>Tracks the copies of a host.</summary>
    public static InitialCopiesReadiness Of(CopyHost host, TimeProvider time) => new(() => host.All.Select(ProgressOf), time);

    /// <summary>Raises <see cref="CopyChanged"/>.</summary>
    public void OnCopyChanged() => CopyChanged?.Invoke();

    /// <summary>Records the result of a poll of the primaries.</summary>
    /// <param name="obstacle">Why their in-sync sets keep the silo from being ready, or null.</param>
    /// <param name="hasAllCopies">Whether they have confirmed that the silo gets no further copy.</param>
    public void OnPrimariesPolled(string? obstacle, bool hasAllCopies)
    {
        lock (_lock)
        {
            // A copy can have arrived during the poll.
            if (Obstacle() is null || !AwaitsPrimaries)
                return;
            bool isComplete = hasAllCopies || time.GetElapsedTime(_quietSince) >= QuietTime;
            _primariesObstacle = obstacle ?? (isComplete ? null : Waiting);
        }
    }

    /// <summary>Evaluates the state and returns the reason why the silo is not ready, or null.</summary>
    public string? Obstacle()
    {
        lock (_lock)
        {
            if (_primariesObstacle is null)
                return null;
            int all = 0;
            int serving = 0;
            foreach (CopyProgress copy in readCopies())
            {
                all += copy == CopyProgress.Spare ? 0 : 1;
                serving += copy == CopyProgress.Serving ? 1 : 0;
            }

            if (serving < all)
            {
                _quietSince = 0;
                AwaitsPrimaries = false;
                return $"{all - serving} of the silo's {all} copies are not serving yet";
            }

            long now = time.GetTimestamp();
            if (_quietSince == 0)
                _quietSince = now;
            AwaitsPrimaries = all > 0 || time.GetElapsedTime(_quietSince, now) >= EmptyTime;
            return AwaitsPrimaries ? _primariesObstacle : Waiting;
        }
    }

    private static CopyProgress ProgressOf(HostedCopy hosted) =>
        IsServing(hosted) ? CopyProgress.Serving : hosted.IsSpare ? CopyProgress.Spare : CopyProgress.Loading;

    private static bool IsServing(HostedCopy hosted) => hosted.Copy.State == CopyState.Complete
        && (hosted.Primary is { IsDown: false } || hosted.Replica is { Phase: ReplicaPhase.Following });
}
