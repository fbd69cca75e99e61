using System.IO.Pipelines;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Tests.Transport;

/// <summary>The real serving end of a connection, whose requests a test handles.</summary>
internal sealed class ScriptedSilo(IDuplexPipe pipe, IWorkQueue work, ScriptedSilo.Handler handle) : ServedConnection(pipe, work, static _ => { })
{
    /// <summary>Options for a pipe whose reader runs inside each write, so that a test needs only one thread.</summary>
    public static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, pauseWriterThreshold: 0, useSynchronizationContext: false);

    public delegate void Handler(ScriptedSilo silo, int id, ReadOnlySpan<byte> request);

    /// <summary>Gets the handler for requests with direct reads.</summary>
    public Handler? HandleReads { get; init; }

    /// <summary>Gets the number of reads that the silo has handled.</summary>
    public int Reads { get; private set; }

    /// <summary>Sends a reply and takes ownership of it.</summary>
    public void Answer(int id, PooledBuffer reply) => Reply(id, reply.HandOver());

    public void Refuse(int id, string reason) => Fail(id, reason);

    protected override void Handle(in Frame request) =>
        (request.Kind == FrameKind.Reads ? HandleReads! : handle)(this, request.Id, request.Payload);

    protected override void EndRead() => Reads++;
}

/// <summary>A work queue that a test runs step by step.</summary>
internal sealed class StepQueue : IWorkQueue
{
    private readonly Queue<IThreadPoolWorkItem> _items = new();
    private readonly ShortWork _short;

    public StepQueue(TimeProvider? time = null) => _short = new ShortWork(this, time);

    public ShortWork ShortWork => _short;

    /// <summary>Gets the number of items that would have gone to the thread pool.</summary>
    public int Queued { get; private set; }

    public void Queue(IThreadPoolWorkItem work)
    {
        Queued++;
        _items.Enqueue(work);
    }

    public void QueueShort(IThreadPoolWorkItem work) => _short.Add(work);

    public void QueueSending(IThreadPoolWorkItem work) => _short.Add(work, isSending: true);

    public void RunShort() => _short.RunNow();

    public void RunAll()
    {
        while (_items.TryDequeue(out IThreadPoolWorkItem? work))
            work.Execute();
    }
}
