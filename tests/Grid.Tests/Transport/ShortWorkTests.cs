using Grid.Node.Primaries;
using Grid.Transport;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Grid.Tests.Transport;

/// <summary>Tests the position of short work among the replies that are already queued.</summary>
public sealed class ShortWorkTests
{
    private readonly OneThread _thread = new();
    private readonly List<string> _steps = [];
    private readonly ShortWork _work;

    public ShortWorkTests()
    {
        _work = new ShortWork(_thread, new FakeTimeProvider());
        _thread.Queue(Step("reply"));
    }

    [Fact]
    public void A_write_follows_a_queued_reply()
    {
        _work.Add(Step("write"), isSending: true);
        _thread.RunAll();
        Assert.Equal(["reply", "write"], _steps);
    }

    [Fact]
    public void Other_work_runs_next()
    {
        _work.Add(Step("batch"));
        _thread.RunAll();
        Assert.Equal(["batch", "reply"], _steps);
    }

    private ActionWork Step(string name) => new(() => _steps.Add(name));

    /// <summary>Like a pool thread, it runs its own items before those of the shared queue.</summary>
    private sealed class OneThread : IWorkQueue
    {
        private readonly Stack<IThreadPoolWorkItem> _own = new();
        private readonly Queue<IThreadPoolWorkItem> _shared = new();

        public void Queue(IThreadPoolWorkItem work) => _shared.Enqueue(work);

        public void QueueNext(IThreadPoolWorkItem work) => _own.Push(work);

        public void RunAll()
        {
            while (_own.TryPop(out IThreadPoolWorkItem? work) || _shared.TryDequeue(out work))
                work.Execute();
        }
    }
}
