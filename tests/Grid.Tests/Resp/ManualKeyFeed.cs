using System.Text;
using Grid.Resp.Tracking;

namespace Grid.Tests.Resp;

/// <summary>A feed whose changes are reported only by a catch-up or by the test.</summary>
internal sealed class ManualKeyFeed : IKeyFeed
{
    private readonly Queue<(string Key, ulong Version)> _delayed = new();
    private readonly Queue<(int Changes, TaskCompletionSource<bool> Done)> _paused = new();
    private bool _isPaused;

    public IKeyFeedListener Listener { get; private set; } = null!;

    public Task Started { get; init; } = Task.CompletedTask;

    public bool Responds { get; set; } = true;

    /// <summary>The shards of each catch-up.</summary>
    public List<string> CatchUps { get; } = [];

    public ManualKeyFeed Open(IKeyFeedListener listener)
    {
        Listener = listener;
        return this;
    }

    public void Delay(string key, ulong version = 1) => _delayed.Enqueue((key, version));

    public void Report(int count = int.MaxValue)
    {
        for (; count > 0 && _delayed.TryDequeue(out (string Key, ulong Version) change); count--)
            Listener.OnChange(Encoding.ASCII.GetBytes(change.Key), change.Key[0] % 4, change.Version);
    }

    public void Pause() => _isPaused = true;

    /// <summary>Completes each paused catch-up with the changes that preceded it. Without a context, its continuations run inline.</summary>
    public void Resume()
    {
        _isPaused = false;
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        while (_paused.TryDequeue(out (int Changes, TaskCompletionSource<bool> Done) catchUp))
        {
            Report(catchUp.Changes);
            catchUp.Done.SetResult(true);
        }

        SynchronizationContext.SetSynchronizationContext(context);
    }

    public Task<bool> CatchUpAsync(IReadOnlyCollection<int>? shards)
    {
        CatchUps.Add(string.Join(' ', (shards ?? []).Order()));
        if (_isPaused)
        {
            TaskCompletionSource<bool> done = new();
            _paused.Enqueue((_delayed.Count, done));
            return done.Task;
        }

        if (Responds)
            Report();
        return Task.FromResult(Responds || shards is { Count: 0 });
    }

    public void Dispose()
    {
    }
}
