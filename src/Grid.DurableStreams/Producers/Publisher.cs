using System.Diagnostics;
using Grid.Client;
using Grid.DurableStreams.Provider;
using Grid.DurableStreams.Storage;
using Grid.DurableStreams.Telemetry;

namespace Grid.DurableStreams.Producers;

/// <summary>Publishes the events of one provider in this process. Thread-safe.</summary>
internal sealed class Publisher(ProviderContext context)
{
    private readonly PartitionAppender[] _appenders = [.. context.Partitions.Select(partition => new PartitionAppender(context, partition))];

    /// <summary>Appends events as one entry, now or when a transaction commits.</summary>
    public async Task PublishAsync<T>(StreamId stream, IEnumerable<T> items, IGridTransaction? transaction)
    {
        ReadOnlyMemory<byte>[] events = [.. items.Select(context.Serializer.Serialize)];
        if (events.Length == 0)
            return;
        using Activity? span = context.Telemetry.StartSend(stream);
        try
        {
            LogEntry entry = new(LogEntryKind.Events, stream) { Context = context.Serializer.CaptureContext(), Events = events };
            PartitionAppender appender = _appenders[context.PartitionOf(stream).Index];
            PendingAppend append = new(entry.Encode(), stream, CycleDetector.Source);
            await (transaction is null ? appender.AppendAsync(append) : appender.AppendAsync(transaction, append)).ConfigureAwait(false);
            if (append.Refusal is not null)
                throw append.Refusal;
        }
        catch (Exception error)
        {
            StreamTelemetry.SetError(span, error);
            throw;
        }
    }
}
