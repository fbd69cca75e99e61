using Grid.Client;
using Grid.DurableStreams.Provider;
using Orleans.Streams;

namespace Grid.DurableStreams;

/// <summary>Publishes events in transactions, and inspects durable streams.</summary>
public static class DurableStreamExtensions
{
    /// <summary>Publishes an event if and when the transaction commits. It causes no conflict with other producers.</summary>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="transaction">A transaction of the grid that the stream's provider uses.</param>
    /// <param name="stream">A stream of a provider that was added with <c>AddGridDurableStreams</c>.</param>
    /// <param name="item">The event, which is serialized now.</param>
    /// <returns>A task that completes when the event is accepted. If it fails, so does the transaction, even if you catch the error.</returns>
    /// <exception cref="ArgumentException">The stream has another kind of provider, or the event exceeds 1 MiB.</exception>
    /// <exception cref="GridOverloadedException">The stream has reached its backlog limit.</exception>
    public static Task PublishAsync<T>(this IGridTransaction transaction, IAsyncStream<T> stream, T item) =>
        transaction.PublishBatchAsync(stream, [item]);

    /// <summary>Publishes events in order if and when the transaction commits. See <see cref="PublishAsync"/>.</summary>
    /// <typeparam name="T">The type of the stream's events.</typeparam>
    /// <param name="transaction">A transaction of the grid that the stream's provider uses.</param>
    /// <param name="stream">A stream of a provider that was added with <c>AddGridDurableStreams</c>.</param>
    /// <param name="items">The events, which are serialized now.</param>
    /// <returns>A task that completes when the events are accepted. If it fails, so does the transaction, even if you catch the error.</returns>
    /// <exception cref="ArgumentException">The stream has another kind of provider, or the events exceed 1 MiB.</exception>
    /// <exception cref="GridOverloadedException">The stream has reached its backlog limit.</exception>
    public static Task PublishBatchAsync<T>(this IGridTransaction transaction, IAsyncStream<T> stream, IEnumerable<T> items)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        try
        {
            ArgumentNullException.ThrowIfNull(stream);
            ArgumentNullException.ThrowIfNull(items);
            DurableStream<T> durable = stream as DurableStream<T> ?? throw new ArgumentException(
                $"Stream provider '{stream.ProviderName}' cannot join a transaction. Use one that was added with AddGridDurableStreams.",
                nameof(stream));
            Task publishing = durable.Provider.Publisher.PublishAsync(stream.StreamId, items, transaction);
            transaction.DependOn(publishing);
            return publishing;
        }
        catch (Exception error)
        {
            transaction.DependOn(Task.FromException(error));
            throw;
        }
    }

    /// <summary>Returns an object that inspects a durable stream provider. This method sends no request.</summary>
    /// <param name="grid">The grid.</param>
    /// <param name="name">The provider's name.</param>
    /// <exception cref="ArgumentException">The name is invalid.</exception>
    public static DurableStreamAdmin GetDurableStreamAdmin(this IGrid grid, string name) => new(grid, name);
}
