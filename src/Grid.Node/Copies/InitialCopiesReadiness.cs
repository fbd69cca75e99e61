using Grid.Replication.Copies;
using Grid.Replication.Replica;

namespace Grid.Node.Copies;

/// <summary>
/// Tracks whether the copies that a silo receives on joining are in sync. A rolling restart must wait until they are. The result is
/// latched, because a later full sync of one copy does not make the silo unready.
/// </summary>
/// <remarks>Thread-safe. The host evaluates it periodically, and polls the primaries, because a replica does not know
/// whether it is in sync.</remarks>
internal sealed class InitialCopiesReadiness(CopyHost host, TimeProvider time)
{
    private const string Waiting = "the silo is waiting for its initial copies";

    /// <summary>How long all copies must have been serving. Primaries assign copies to a new silo in less time.</summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(1);

    /// <summary>How long a silo without copies waits to receive one.</summary>
    private static readonly TimeSpan EmptyTime = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private long _quietSince;
    private string? _primariesObstacle = Waiting;

    /// <summary>Whether all copies were serving at the last evaluation, so that only the primaries' confirmation is missing.</summary>
    public bool AwaitsPrimaries { get; private set; }

    /// <summary>Records why the primaries' in-sync sets keep the silo from being ready. Null makes it ready.</summary>
    public void OnPrimariesPolled(string? obstacle)
    {
        lock (_lock)
            _primariesObstacle = obstacle;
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
            foreach (HostedCopy hosted in host.All)
            {
                all++;
                if (hosted.Copy.State == CopyState.Complete && (hosted.Primary is { IsDown: false } || hosted.Replica is { Phase: ReplicaPhase.Following }))
                    serving++;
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
            AwaitsPrimaries = time.GetElapsedTime(_quietSince, now) >= (all == 0 ? EmptyTime : QuietTime);
            return AwaitsPrimaries ? _primariesObstacle : Waiting;
        }
    }
}
