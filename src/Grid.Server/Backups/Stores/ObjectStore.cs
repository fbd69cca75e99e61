using Grid.Formats;
using Grid.Server.Transfer;

namespace Grid.Server.Backups.Stores;

/// <summary>The timeouts, retries and error handling that all kinds of object storage share.</summary>
internal abstract class ObjectStore : IBackupStore
{
    protected const int MaxRetries = 3;

    private const int DeletesAtATime = 8;

    /// <summary>The limit on a request with its retries. A store that cannot transfer a part in this time counts as unavailable.</summary>
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(2);

    private static readonly Backoff RetryDelay = Backoff.FromMilliseconds(200, 5000);

    /// <summary>Until the store has responded, a failed connection more likely means a wrong address than an outage.</summary>
    private volatile bool _hasResponded;

    public bool IsLocal => false;

    /// <summary>How long a request is retried. The SDKs stop after seconds, and never retry a response that breaks off.</summary>
    public TimeSpan MaxOutage { get; set; } = TimeSpan.FromMinutes(1);

    public abstract Task<IReadOnlyList<string>> ListAsync(string prefix, CancellationToken cancellation);

    public abstract Task<int> ReadAsync(string name, long offset, Memory<byte> buffer, CancellationToken cancellation);

    public abstract Task WriteAsync(string name, IAsyncEnumerable<ArraySegment<byte>> parts, CancellationToken cancellation);

    public abstract Task<bool> TryCreateAsync(string name, byte[] content, CancellationToken cancellation);

    public Task DeleteAsync(IReadOnlyCollection<string> names, CancellationToken cancellation)
    {
        ParallelOptions options = new() { MaxDegreeOfParallelism = DeletesAtATime, CancellationToken = cancellation };
        return Parallel.ForEachAsync(names, options, (name, token) => new ValueTask(DeleteAsync(name, token)));
    }

    public virtual void Dispose()
    {
    }

    protected static MemoryStream StreamOf(ArraySegment<byte> bytes) => new(bytes.Array!, bytes.Offset, bytes.Count, writable: false);

    /// <summary>Runs a request with a timeout. The SDKs report network and credential errors with many types of exceptions.</summary>
    /// <exception cref="StoreRequestException">The request failed.</exception>
    protected async Task<T> SendAsync<T>(Func<CancellationToken, Task<T>> request, CancellationToken cancellation)
    {
        OutageRetry retry = new(RetryDelay, MaxOutage, failure => failure is StoreRequestException { IsRefusal: false } && _hasResponded);
        T result = await retry.RunAsync(_ => SendOnceAsync(request, cancellation), cancellation);
        _hasResponded = true;
        return result;
    }

    /// <summary>Returns the response that an exception of the SDK reports.</summary>
    protected abstract StoreError ErrorOf(Exception failure);

    protected abstract Task DeleteAsync(string name, CancellationToken cancellation);

    private async Task<T> SendOnceAsync<T>(Func<CancellationToken, Task<T>> request, CancellationToken cancellation)
    {
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        deadline.CancelAfter(RequestTimeout);
        try
        {
            return await request(deadline.Token);
        }
        catch (Exception failure) when (failure is not (FileNotFoundException or OutOfMemoryException))
        {
            cancellation.ThrowIfCancellationRequested();

            // Further lines of a message have the request's headers.
            string reason = deadline.IsCancellationRequested
                ? $"the store did not respond within {RequestTimeout.TotalSeconds} s"
                : (failure is AggregateException { InnerException: { } first } ? first : failure).Message.Split('\n')[0].TrimEnd();
            StoreError error = ErrorOf(failure);
            _hasResponded |= error.Status != 0;
            throw new StoreRequestException(reason, failure) { IsRefusal = error.IsRefusal };
        }
    }
}
