using System.Threading.Channels;
using Grid.Replication.Consensus;
using Microsoft.Extensions.Logging;

namespace Grid.Consensus;

/// <summary>
/// Hosts this silo's voter. Handles requests sequentially and responds only after the state that a response depends on is on disk. Queued
/// requests share one flush.
/// </summary>
/// <remarks>Thread-safe. Votes as soon as it is created, before the silo joins a cluster.</remarks>
internal sealed partial class VoterHost : IAsyncDisposable
{
    private const int WaitingMax = 4096;
    private const int BatchMax = 256;
    private static readonly TimeSpan DiskPause = TimeSpan.FromSeconds(1);

    private readonly VoterDisk? _disk;
    private readonly RegisterVoter _voter;
    private readonly ILogger _logger;
    private readonly Channel<Asked> _waiting = Channel.CreateBounded<Asked>(new BoundedChannelOptions(WaitingMax) { SingleReader = true });
    private readonly Task _running;
    private volatile VoterSet? _set;
    private volatile string? _failureReason;

    /// <summary>Loads the voter's state from a directory. If the directory is null, the state is kept in memory only.</summary>
    /// <exception cref="IOException">The directory cannot be used.</exception>
    public VoterHost(string? folder, ILogger<VoterHost> logger)
    {
        _logger = logger;
        _disk = folder is null ? null : VoterDisk.Open(folder);
        _voter = _disk?.Voter ?? new RegisterVoter(Guid.NewGuid());
        _set = _voter.Set;
        StartedHalted = _voter.IsHalted;
        if (_disk?.Damage is { } damage)
            LogCorrupt(damage);
        _running = Task.Run(RunAsync);
    }

    /// <summary>The voter ID, which changes whenever the state is lost.</summary>
    public Guid Id => _voter.Id;

    /// <summary>Whether the state survives a restart.</summary>
    public bool IsDurable => _disk is not null;

    /// <summary>The voter set in which this voter votes or last voted, or null.</summary>
    public VoterSet? Set => _set;

    /// <summary>True if the set that it loaded from disk had begun to hand over to other voters.</summary>
    public bool StartedHalted { get; }

    /// <summary>The reason why the voter cannot vote, or null.</summary>
    public string? Trouble => _failureReason;

    /// <summary>Handles a request. Returns <see cref="NoAnswer"/> if the queue is full or the disk write fails.</summary>
    public async Task<VoterAnswer> AskAsync(Guid voter, Guid cluster, long set, VoterRequest request)
    {
        Asked asked = new(voter, cluster, set, request, new TaskCompletionSource<VoterAnswer>(TaskCreationOptions.RunContinuationsAsynchronously));
        return _waiting.Writer.TryWrite(asked) ? await asked.Answer.Task.ConfigureAwait(false) : new NoAnswer();
    }

    public async ValueTask DisposeAsync()
    {
        _waiting.Writer.TryComplete();
        await _running.ConfigureAwait(false);
        _disk?.Dispose();
    }

    private async Task RunAsync()
    {
        List<(Asked Asked, VoterStep Step)> batch = [];
        while (await _waiting.Reader.WaitToReadAsync().ConfigureAwait(false))
        {
            batch.Clear();
            while (batch.Count < BatchMax && _waiting.Reader.TryRead(out Asked? asked))
                batch.Add((asked, _voter.Handle(asked.Voter, asked.Cluster, asked.Set, asked.Request)));
            bool kept = await KeepAsync([.. batch.Select(static one => one.Step.Entry).OfType<VoterEntry>()]).ConfigureAwait(false);

            // Publish a voter set only after it is durable, because it could otherwise be forgotten.
            if (kept)
                _set = _voter.Set;
            foreach ((Asked asked, VoterStep step) in batch)
                asked.Answer.SetResult(kept ? step.Answer : new NoAnswer());
        }
    }

    /// <summary>Persists the changes. After a failure, the full state must be rewritten before any request is answered.</summary>
    private async Task<bool> KeepAsync(VoterEntry[] entries)
    {
        if (_disk is null || (entries.Length == 0 && _failureReason is null))
            return true;
        try
        {
            if (_failureReason is null)
                _disk.Write(entries);
            else
                _disk.Begin();
            if (_failureReason is not null)
                LogWritten();
            _failureReason = null;
            return true;
        }
        catch (Exception failure)
        {
            if (_failureReason is null)
                LogNotWritten(failure);
            _failureReason = failure.Message;
            await Task.Delay(DiskPause).ConfigureAwait(false);
            return false;
        }
    }

    private sealed record Asked(Guid Voter, Guid Cluster, long Set, VoterRequest Request, TaskCompletionSource<VoterAnswer> Answer);

    [LoggerMessage(EventId = 2220, Level = LogLevel.Error,
        Message = "This silo's copy of the cluster metadata cannot be trusted: {Damage}. The silo will vote under a new ID once the other voters accept it")]
    private partial void LogCorrupt(string damage);

    [LoggerMessage(EventId = 2221, Level = LogLevel.Error,
        Message = "Failed to write the cluster metadata to this silo's disk; the silo cannot vote")]
    private partial void LogNotWritten(Exception failure);

    [LoggerMessage(EventId = 2222, Level = LogLevel.Information, Message = "This silo can write the cluster metadata to disk again")]
    private partial void LogWritten();
}
