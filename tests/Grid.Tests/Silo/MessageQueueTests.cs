using System.Text;
using Grid.Node.Primaries;
using Grid.Transport;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Tests when and in which groups the messages of transactions reach their shards.</summary>
public sealed class MessageQueueTests : IWorkQueue
{
    private readonly Queue<IThreadPoolWorkItem> _work = new();
    private readonly List<string> _steps = [];
    private readonly MessageQueue _queue;
    private int _echoes;

    public MessageQueueTests() => _queue = new MessageQueue(Receive, this);

    [Fact]
    public void The_messages_of_a_scope_are_delivered_at_its_end_by_shard_and_in_order()
    {
        using (FlushScope.Begin())
        {
            foreach (string message in (string[])["2z", "1b", "2y", "1a"])
                _queue.Add(message[0] - '0', Encoding.ASCII.GetBytes(message));
            Assert.Empty(_steps);
        }

        Assert.Equal(["1: 1b 1a", "2: 2z 2y"], _steps);
        Assert.Empty(_work);
    }

    [Fact]
    public void A_long_exchange_leaves_the_thread_and_continues_as_queued_work()
    {
        _echoes = 20;
        using (FlushScope.Begin())
            _queue.Add(1, "a"u8);
        Assert.InRange(_steps.Count, 2, 10);
        while (_work.TryDequeue(out IThreadPoolWorkItem? work))
            work.Execute();
        Assert.Equal(21, _steps.Count);
    }

    [Fact]
    public void Messages_outside_a_scope_share_one_work_item()
    {
        _queue.Add(1, "a"u8);
        _queue.Add(1, "b"u8);
        Assert.Empty(_steps);
        Assert.Single(_work).Execute();
        Assert.Equal(["1: a b"], _steps);
    }

    void IWorkQueue.Queue(IThreadPoolWorkItem work) => _work.Enqueue(work);

    private void Receive(int shard, ReadOnlySpan<byte> bytes, ReadOnlySpan<Range> messages)
    {
        string text = Encoding.ASCII.GetString(bytes);
        _steps.Add($"{shard}: {string.Join(' ', messages.ToArray().Select(range => text[range]))}");
        if (_echoes-- > 0)
            _queue.Add(shard, "echo"u8);
    }
}
