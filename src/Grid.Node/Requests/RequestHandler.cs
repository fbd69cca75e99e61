using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Transport;
using Grid.Transport.Frames;

namespace Grid.Node.Requests;

/// <summary>Executes the requests of one sender, whether a connection or grain calls carry them. Thread-safe.</summary>
/// <remarks>This class trusts the sender, which is a silo. The handler of a client adds permissions and limits.</remarks>
/// <param name="dispatcher">Executes batches and reads.</param>
/// <param name="elsewhere">Forwards the batches of shards on other silos.</param>
internal class RequestHandler(BatchDispatcher dispatcher, IShardTransport elsewhere)
{
    /// <summary>Identifies the sender if it has authenticated, and is otherwise null.</summary>
    public virtual object? Identity => null;

    /// <inheritdoc cref="BatchDispatcher.CreatePrefetcher"/>
    public BatchPrefetcher CreatePrefetcher() => dispatcher.CreatePrefetcher();

    /// <summary>Executes or rejects a batch, and takes ownership of its buffer.</summary>
    public virtual void Execute(ServedBatch pending, BatchBytes batch) => dispatcher.Dispatch(pending, batch, elsewhere);

    /// <summary>Executes a request with direct reads or a direct query.</summary>
    /// <returns>The reply. If it is borrowed, it is valid until the thread's next call.</returns>
    /// <exception cref="Formats.Binary.MalformedException">The request is corrupt.</exception>
    public virtual BatchBytes Read(in Frame request, long arrivedAt) => Read(request, static _ => true, arrivedAt);

    /// <summary>Returns the reply that declines all of such a request. The client then sends it in batches.</summary>
    public BatchBytes Decline(in Frame request, long arrivedAt) => Read(request, static _ => false, arrivedAt);

    protected BatchBytes Read(in Frame request, ReadExecutor.MayRead mayRead, long arrivedAt) => request.Kind == FrameKind.Query
        ? dispatcher.Reads.Queries.Execute(request.Payload, mayRead, arrivedAt).HandOver()
        : BatchBytes.Borrow(dispatcher.Reads.Execute(request.Payload, mayRead, arrivedAt));
}
