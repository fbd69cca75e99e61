using Grid.Client.Contracts;
using Grid.Formats.Buffers;
using Grid.Transport;

namespace Grid.Client.Routes;

/// <summary>Sends each batch in a bundle of its own, whose call the silo holds until the reply is ready. Thread-safe.</summary>
internal sealed class HeldBundles(IBundleCarrier carrier) : IShardTransport
{
    public ValueTask<PooledBuffer> ExecuteAsync(int shard, PooledBuffer request)
    {
        BatchBundle bundle = new(1, BatchBundle.HoldTicket);
        bundle.Add(0, request);

        // An exception from starting the call must be synchronous, because that proves that the batch was not sent.
        return ReceiveAsync(carrier.ExecuteAsync(bundle));
    }

    private static async ValueTask<PooledBuffer> ReceiveAsync(ValueTask<BatchBundle> call)
    {
        BatchBundle replies = await call.ConfigureAwait(false);
        if (replies.Count == 1 && replies[0].Blob.Length > 0)
            return replies[0].Blob;
        replies.ReleaseReceived();
        throw new RequestLostException("The silo forwarded the batch and received no reply.");
    }
}
