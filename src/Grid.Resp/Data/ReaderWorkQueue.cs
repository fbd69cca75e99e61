using System.Collections.Concurrent;
using Grid.Client.Local;
using Grid.Transport;

namespace Grid.Resp.Data;

/// <summary>
/// Runs work on the thread that queued it, when that thread's <see cref="FlushScope"/> ends. A command for a local shard is then read,
/// batched, executed and answered without a thread switch. Outside a scope, work goes to the thread pool.
/// </summary>
/// <remarks>
/// A connection has commands for all lanes. Work that belongs to another lane is passed to that lane's loop, so that only one thread takes
/// the locks of its primaries, connections and replication queues. Thread-safe. Only the RESP port's client can use this queue, because its
/// completions run no application code.
/// </remarks>
/// <param name="lanes">The silo's lanes.</param>
/// <param name="tryPost">Runs an action on the loop of a lane, or returns false if the lane has none.</param>
/// <param name="findShard">Returns the shard on whose lane short work should run, or null if any thread will do.</param>
internal sealed class ReaderWorkQueue(Lanes lanes, Func<int, Action, bool> tryPost, Func<IThreadPoolWorkItem, int?> findShard) : IWorkQueue
{
    /// <summary>Other threads can keep a pipeline supplied with batches, so a reader hands the work over after this many rounds.</summary>
    private const int MaxRounds = 32;

    /// <summary>Replies are written when no other work is left, so that a connection gets them in one write, but at least this often.</summary>
    private const int RoundsPerSend = 8;

    [ThreadStatic]
    private static Run? _run;

    /// <summary>The inbox of the lane whose loop is the current thread. A loop sets it when it first receives work.</summary>
    [ThreadStatic]
    private static LaneInbox? _ownInbox;

    private readonly LaneInbox[] _inboxes = [.. Enumerable.Range(0, lanes.Count).Select(lane => new LaneInbox(lane, tryPost))];

    public void Queue(IThreadPoolWorkItem work)
    {
        if (work is IContinuations or LocalReplies)
            QueueShort(work);
        else
            ThreadPoolWorkQueue.Instance.Queue(work);
    }

    public void QueueShort(IThreadPoolWorkItem work)
    {
        if (FindInbox(work) is { } inbox && inbox != _ownInbox)
            inbox.Add(work);
        else if (Join() is { } run)
            run.Waiting.Add(work);
        else
            ThreadPoolWorkQueue.Instance.QueueNext(new Starter(work));
    }

    public void QueueSending(IThreadPoolWorkItem work)
    {
        if (Join() is { } run)
            run.Sending.Add(work);
        else
            ThreadPoolWorkQueue.Instance.QueueSending(work);
    }

    private static Run? Join() => (_run ??= new Run()) is var run && (run.IsRunning || FlushScope.TryDefer(run)) ? run : null;

    private LaneInbox? FindInbox(IThreadPoolWorkItem work) =>
        lanes.Count > 1 && findShard(work) is { } shard ? _inboxes[lanes.Of(shard)] : null;

    /// <summary>The work that other threads have for a lane. All work of one scope costs at most one wake-up.</summary>
    /// <remarks>A pipeline is queued at most once at a time, which limits the length.</remarks>
    private sealed class LaneInbox(int lane, Func<int, Action, bool> tryPost) : IFlushable, IThreadPoolWorkItem
    {
        private readonly ConcurrentQueue<IThreadPoolWorkItem> _waiting = new();
        private Action? _executeOnLoop;
        private bool _isScheduled;

        public bool FeedsOthers => true;

        public void Add(IThreadPoolWorkItem work)
        {
            _waiting.Enqueue(work);
            if (!FlushScope.TryDefer(this))
                Flush();
        }

        public void Flush()
        {
            Action execute = _executeOnLoop ??= ExecuteOnLoop;
            if (!Interlocked.Exchange(ref _isScheduled, true) && !tryPost(lane, execute))
                ThreadPoolWorkQueue.Instance.Queue(this);
        }

        public void Execute()
        {
            // In this order, so that work is either dequeued here or schedules the inbox again.
            Interlocked.Exchange(ref _isScheduled, false);
            using FlushScope scope = FlushScope.Begin();
            Run run = Join()!;
            while (_waiting.TryDequeue(out IThreadPoolWorkItem? work))
                run.Waiting.Add(work);
        }

        private void ExecuteOnLoop()
        {
            _ownInbox = this;
            Execute();
        }
    }

    /// <summary>Starts a run on a pool thread.</summary>
    private sealed class Starter(IThreadPoolWorkItem work) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            using FlushScope scope = FlushScope.Begin();
            Join()!.Waiting.Add(work);
        }
    }

    /// <summary>The work of one thread.</summary>
    private sealed class Run : IFlushable
    {
        private readonly List<IThreadPoolWorkItem> _round = [];

        public List<IThreadPoolWorkItem> Waiting { get; } = [];

        public List<IThreadPoolWorkItem> Sending { get; } = [];

        public bool IsRunning { get; private set; }

        public bool FeedsOthers => true;

        public void Flush()
        {
            IsRunning = true;
            try
            {
                for (int round = 0; round < MaxRounds && Waiting.Count + Sending.Count > 0; round += RoundsPerSend)
                    ExecuteAndSend();
            }
            finally
            {
                IsRunning = false;
                HandOver(Waiting);
                HandOver(Sending);
            }
        }

        private static void HandOver(List<IThreadPoolWorkItem> items)
        {
            foreach (IThreadPoolWorkItem work in items)
                ThreadPoolWorkQueue.Instance.Queue(new Starter(work));
            items.Clear();
        }

        /// <summary>Runs the work in one scope, so that its batches and its mutations share one write to each silo.</summary>
        private void ExecuteAndSend()
        {
            using FlushScope scope = FlushScope.Begin();
            for (int round = 0; round < RoundsPerSend && Waiting.Count > 0; round++)
                Execute(Waiting);
            Execute(Sending);
        }

        private void Execute(List<IThreadPoolWorkItem> items)
        {
            _round.AddRange(items);
            items.Clear();
            try
            {
                foreach (IThreadPoolWorkItem work in _round)
                    work.Execute();
            }
            finally
            {
                _round.Clear();
            }
        }
    }
}
