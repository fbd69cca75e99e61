using Grid.Client.Local;
using Grid.Transport;

namespace Grid.Resp.Data;

/// <summary>
/// Runs work on the thread that queued it, when that thread's <see cref="FlushScope"/> ends. A command for a local shard is then read,
/// batched, executed and answered without a thread switch. Outside a scope, work goes to the thread pool.
/// </summary>
/// <remarks>Thread-safe. Only the RESP port's client can use it, because its completions run no application code.</remarks>
internal sealed class ReaderWorkQueue : IWorkQueue
{
    /// <summary>Other threads can keep a pipeline supplied with batches, so a reader hands the work over after this many rounds.</summary>
    private const int MaxRounds = 32;

    /// <summary>Replies are written when no other work is left, so that a connection gets them in one write, but at least this often.</summary>
    private const int RoundsPerSend = 8;

    [ThreadStatic]
    private static Run? _run;

    public void Queue(IThreadPoolWorkItem work)
    {
        if (work is IContinuations or LocalReplies)
            QueueShort(work);
        else
            ThreadPoolWorkQueue.Instance.Queue(work);
    }

    public void QueueShort(IThreadPoolWorkItem work)
    {
        if (Join() is { } run)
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
