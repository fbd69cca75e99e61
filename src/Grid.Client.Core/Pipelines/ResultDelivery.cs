using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Operations;

namespace Grid.Client.Pipelines;

/// <summary>Passes the results of an answered batch to its calls.</summary>
/// <remarks>Runs outside the pipeline's lock, because it runs deserializers. The thread that received the reply owns the entries.</remarks>
internal static class ResultDelivery
{
    /// <summary>Delivers the results, and adds the calls that they complete to <paramref name="completed"/>.</summary>
    public static void Deliver(OperationDispatcher dispatcher, ShardPipeline pipeline, Batch batch, ReadOnlySpan<byte> reply, CompletionRun completed)
    {
        int i = 0, shard = pipeline.Shard;
        List<int>? misrouted = null;
        BatchKeys keys = new(batch);
        try
        {
            for (SpanReader reader = new(reply[ReplyHeader.Length..]); i < batch.Count; i++)
            {
                OperationResult result = OperationResult.Read(ref reader);
                if (result.Status == OperationStatus.RoutingChanged)
                {
                    (misrouted ??= []).Add(i);
                    continue;
                }

                BatchEntry entry = batch.Entries[i];
                if (dispatcher.IsOffer(entry.Operation, result))
                    dispatcher.LeasedCache.OnOffered(entry.Operation, shard, keys.At(i), result.Value.Length);
                if (entry.Operation is { } operation && operation.Accept(entry.Index, shard, result))
                    completed.Add(operation);
            }
        }
        catch (MalformedException e)
        {
            for (; i < batch.Count; i++)
            {
                BatchEntry entry = batch.Entries[i];
                if (entry.Operation is { } operation && operation.Fail(entry.Index, PipelineErrors.Undecidable(operation, shard, e.Message, e)))
                    completed.Add(operation);
            }
        }

        if (misrouted is not null)
            Reroute(dispatcher.Rerouting, pipeline, batch, misrouted);
        dispatcher.Admission.Release(batch.Count, batch.Bytes);
        completed.NoteOutstanding(dispatcher.Capacity.RecentOperations);
    }

    /// <summary>Hands over the operations at the given positions, which are in ascending order.</summary>
    private static void Reroute(RoutingTracker routing, ShardPipeline pipeline, Batch batch, List<int> positions)
    {
        OperationReader reader = new(batch.Request.Span, batch.Count);
        for (int i = 0, next = 0; next < positions.Count && reader.TryRead(out Operation data); i++)
        {
            if (positions[next] != i)
                continue;
            next++;
            if (batch.Entries[i] is ({ IsOver: false } operation, int index))
                routing.Reroute(operation, index, data, pipeline);
        }
    }

    /// <summary>Decodes the keys of a batch on demand, in ascending order of their positions.</summary>
    private ref struct BatchKeys(Batch batch)
    {
        private OperationReader _reader;
        private int _decoded;

        public ReadOnlySpan<byte> At(int position)
        {
            if (_decoded == 0)
                _reader = new OperationReader(batch.Request.Span, batch.Count);
            Operation data = default;
            for (; _decoded <= position; _decoded++)
                _reader.TryRead(out data);
            return data.Key;
        }
    }
}
