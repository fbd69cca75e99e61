using Grid.Client;

namespace Grid.Admin.Queues;

/// <summary>A queue with its status, or with the reason why that could not be read.</summary>
internal sealed record QueueReport(string Kind, string Name, string Keyspace, QueueStatus? Status = null, string? Error = null)
{
    /// <summary>
    /// Reads the status of queues. A failure or a timeout becomes part of a report, so that one queue cannot hide the others.
    /// </summary>
    public static async Task<QueueReport[]> ReadAsync(IGrid grid, QueueName[] queues, TimeSpan timeout, CancellationToken token = default)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(token);
        deadline.CancelAfter(timeout);
        return await Task.WhenAll(queues.Select(ReadOneAsync));

        async Task<QueueReport> ReadOneAsync(QueueName queue)
        {
            QueueReport report = new(queue.Kind, queue.Name, queue.Keyspace);
            try
            {
                return report with { Status = await queue.Open(grid).GetStatusAsync(deadline.Token) };
            }
            catch (Exception failure) when (!token.IsCancellationRequested)
            {
                string error = failure is OperationCanceledException ? "The queue did not respond in time." : failure.Message;
                return report with { Error = error };
            }
        }
    }
}
