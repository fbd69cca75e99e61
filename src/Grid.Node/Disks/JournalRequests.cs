using System.Collections.Concurrent;
using Grid.Node.Copies;
using Grid.Transport;

namespace Grid.Node.Disks;

/// <summary>The copies whose owners wait for the journal. Each is queued at most once.</summary>
/// <remarks>Any thread can add a request, also under the copy's lock. Only the journal's writer takes them.</remarks>
/// <param name="wake">Wakes the writer.</param>
internal sealed class JournalRequests(Action wake) : IFlushable
{
    private readonly ConcurrentQueue<HostedCopy> _copies = new();
    private bool _areReady;

    /// <summary>Whether there are requests for the writer.</summary>
    public bool AreReady => Volatile.Read(ref _areReady);

    /// <summary>Adds a request. The requests within a <see cref="FlushScope"/> share one write, which starts when the scope ends.</summary>
    public void Add(HostedCopy hosted, JournalRequest request)
    {
        if (!hosted.AddRequest(request))
            return;
        _copies.Enqueue(hosted);
        if (!FlushScope.TryDefer(this))
            Flush();
    }

    /// <inheritdoc/>
    public void Flush()
    {
        if (!Interlocked.Exchange(ref _areReady, true))
            wake();
    }

    /// <summary>Moves the requests to a list, unless all of them belong to scopes that are still open.</summary>
    public void TakeAll(List<(HostedCopy Hosted, JournalRequest Request)> taken)
    {
        taken.Clear();
        if (!Interlocked.Exchange(ref _areReady, false))
            return;
        for (int left = _copies.Count; left > 0 && _copies.TryDequeue(out HostedCopy? hosted); left--)
            taken.Add((hosted, hosted.TakeRequest()));
    }
}
