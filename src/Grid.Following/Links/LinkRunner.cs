using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Formats;
using Microsoft.Extensions.Logging;

namespace Grid.Following.Links;

/// <summary>Runs one link for as long as it belongs to this silo: each run does what the link's stored phase asks for.</summary>
/// <remarks>Every step is fenced by the run's number, so a runner can fail or be duplicated at any point. Thread-safe.</remarks>
internal sealed partial class LinkRunner(
    FollowLink first, FollowLinks links, FollowSources sources, IShardCaller shards, TimeProvider time, ILogger logger)
{
    private static readonly Backoff Backoff = Backoff.FromMilliseconds(100, 10_000);

    private readonly TaskCompletionSource<string[]> _writable = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile RunningSession? _session;
    private int _failures;

    public LinkProgress Progress { get; } = new(time);

    /// <summary>The link, or null if it has ended.</summary>
    public FollowLink? Link => links.Find(first.Name) is { } link && link.Token == first.Token ? link : null;

    /// <summary>The session of the current run, or null between runs.</summary>
    public RunningSession? Session => _session;

    /// <summary>Completes with the source's notes when this runner has made the keyspaces writable.</summary>
    public Task<string[]> Writable => _writable.Task;

    /// <summary>Returns when the link has ended or moved, or the silo stops.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (!stopping.IsCancellationRequested)
        {
            Task changed = links.NextChange;
            if (Link is not { } link || !links.RunsHere(link))
                return;
            if (link.NeedsRunner)
                await RunOnceAsync(link, stopping).ConfigureAwait(false);
            else
                await changed.WaitAsync(stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Does one run, and after a failure waits for the backoff. A change of the run number ends either.</summary>
    private async Task RunOnceAsync(FollowLink link, CancellationToken stopping)
    {
        using CancellationTokenSource run = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        long began = time.GetTimestamp();
        Task watch = Task.CompletedTask;
        try
        {
            link = await links.BeginRunAsync(link).WaitAsync(stopping).ConfigureAwait(false);
            watch = CancelWhenSupersededAsync(link.Run, run);
            await ExecuteAsync(new FollowTarget(link, links, shards, Progress.Report), run.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (!run.IsCancellationRequested)
        {
            string reason = FollowSources.Describe(failure, link);
            if (Progress.OnRunEnded(reason))
                LogRetrying(link.Name, reason);
            _failures = time.GetElapsedTime(began) > Backoff.Max ? 1 : _failures + 1;
            await Task.Delay(Backoff.GetDelay(_failures), time, run.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (run.IsCancellationRequested)
                _failures = 0;
        }
        catch (Exception)
        {
            // The run was superseded, and sources report a cancellation by any exception.
            Progress.OnRunEnded(error: null);
        }
        finally
        {
            await run.CancelAsync().ConfigureAwait(false);
            await watch.ConfigureAwait(false);
        }
    }

    private async Task CancelWhenSupersededAsync(long number, CancellationTokenSource run)
    {
        for (Task changed = links.NextChange; Link?.Run == number && !run.IsCancellationRequested; changed = links.NextChange)
            await changed.WaitAsync(run.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await run.CancelAsync().ConfigureAwait(false);
    }

    private Task ExecuteAsync(FollowTarget target, CancellationToken cancellation) => target.Link.Phase switch
    {
        FollowPhase.Following => FollowAsync(target, cancellation),
        FollowPhase.Stopping => StopAsync(target, cancellation),
        _ => PromoteAsync(target, cancellation),
    };

    private async Task FollowAsync(FollowTarget target, CancellationToken cancellation)
    {
        await target.ReadPositionsAsync(cancellation).ConfigureAwait(false);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            IFollowSession session = sources.Of(target.Link.Source).Open(target);
            Task running = session.RunAsync(ended.Token);
            _session = new RunningSession(session, target, ended.Token);
            await running.ConfigureAwait(false);
            throw new GridUnavailableException("The source ended the connection.");
        }
        catch (FollowException failure) when (!cancellation.IsCancellationRequested)
        {
            string reason = FollowSources.Describe(failure, target.Link);
            await target.FailAsync(reason).ConfigureAwait(false);
            Progress.OnRunEnded(error: null);
            LogFailed(first.Name, reason);
        }
        finally
        {
            _session = null;
            await ended.CancelAsync().ConfigureAwait(false);
        }
    }

    private async Task StopAsync(FollowTarget target, CancellationToken cancellation)
    {
        await target.RemoveAsync(cancellation).ConfigureAwait(false);
        LogStopped(first.Name);
        _writable.TrySetResult([]);
    }

    private async Task PromoteAsync(FollowTarget target, CancellationToken cancellation)
    {
        IFollowSource source = sources.Of(target.Link.Source);
        if (target.Link.Phase == FollowPhase.Promoting)
        {
            string[] notes = await target.PromoteAsync(source, cancellation).ConfigureAwait(false);
            LogPromoted(first.Name, FollowSources.Redact(string.Join(' ', notes), target.Link));
            _writable.TrySetResult(notes);
        }

        await source.FinishPromotionAsync(target.Link, cancellation).ConfigureAwait(false);
        await target.RemoveAsync(cancellation).ConfigureAwait(false);
    }

    [LoggerMessage(EventId = 4800, Level = LogLevel.Warning, Message = "Link '{Link}' was interrupted and is retrying: {Reason}")]
    private partial void LogRetrying(string link, string reason);

    [LoggerMessage(EventId = 4801, Level = LogLevel.Error, Message = "Link '{Link}' has stopped and needs an operator: {Reason}")]
    private partial void LogFailed(string link, string reason);

    [LoggerMessage(EventId = 4802, Level = LogLevel.Warning, Message = "Link '{Link}' was promoted, and its keyspaces are writable. {Notes}")]
    private partial void LogPromoted(string link, string notes);

    [LoggerMessage(EventId = 4803, Level = LogLevel.Information, Message = "Link '{Link}' was stopped, and its keyspaces are writable")]
    private partial void LogStopped(string link);
}

/// <summary>A session with its target, and the token that is canceled when its run ends.</summary>
internal sealed record RunningSession(IFollowSession Session, FollowTarget Target, CancellationToken Ended);
