using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;

namespace Grid.Following.Links;

/// <summary>Keeps what the runs of a link on this silo have reported. Thread-safe.</summary>
internal sealed class LinkProgress(TimeProvider time)
{
    private readonly Lock _lock = new();
    private FollowProgress _last = new(FollowState.Connecting);
    private (TimeSpan Lag, long At)? _lag;
    private string? _error;

    public void Report(FollowProgress progress)
    {
        lock (_lock)
        {
            _last = progress;
            _lag = progress.Lag is { } lag ? (lag, time.GetTimestamp()) : _lag;

            // A sync that fails repeatedly would otherwise look like one that is slow.
            _error = progress.State is FollowState.Connecting or FollowState.Syncing ? _error : null;
        }
    }

    /// <summary>Records the end of a run. The lag continues to grow.</summary>
    /// <returns>Whether the error differs from the one before.</returns>
    public bool OnRunEnded(string? error)
    {
        lock (_lock)
        {
            bool isNew = error != _error;
            (_last, _error) = (new FollowProgress(FollowState.Connecting), error);
            return isNew;
        }
    }

    /// <summary>Returns what the metadata store alone shows of a link.</summary>
    public static FollowStatus StoredStatusOf(FollowLink link) => new()
    {
        Name = link.Name,
        Source = link.Source,
        Keyspaces = [.. link.Keyspaces],
        Options = RestoreLinkName.Matches(link.Name) ? [] : new Dictionary<string, string>(link.Options),
        IsReadable = link.IsComplete || link.Phase == FollowPhase.Promoted,
        SyncNumber = link.SyncNumber,
        RequestId = link.RequestId,
        State = link.Phase switch
        {
            FollowPhase.Following => FollowState.Connecting,
            FollowPhase.Failed when RestoreLinkName.Matches(link.Name) => FollowState.Syncing,
            FollowPhase.Promoting or FollowPhase.Stopping => FollowState.Promoting,
            FollowPhase.Promoted => FollowState.Promoted,
            _ => FollowState.Failed,
        },
        Error = link.Phase switch
        {
            FollowPhase.Failed => link.Error,
            FollowPhase.Pending => "The link has not been started. Repeat 'grid follow', or stop the link.",
            _ => null,
        },
    };

    public FollowStatus StatusOf(FollowLink link, string silo)
    {
        FollowStatus stored = StoredStatusOf(link);
        bool follows = link.Phase is FollowPhase.Following or FollowPhase.Failed;
        lock (_lock)
        {
            return stored with
            {
                State = link.Phase == FollowPhase.Following ? _last.State : stored.State,
                LagSeconds = follows && _lag is var (lag, at) ? Math.Max(0, (lag + time.GetElapsedTime(at)).TotalSeconds) : null,
                LagBytes = _last.LagBytes,
                Detail = _last.Detail,
                Error = stored.Error ?? _error,
                Silo = silo,
            };
        }
    }
}
