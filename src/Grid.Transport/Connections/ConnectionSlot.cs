using Grid.Formats;

namespace Grid.Transport.Connections;

/// <summary>Holds the connection to one silo, and reconnects with backoff from 1 s to 60 s.</summary>
/// <remarks>Thread-safe, except that <see cref="EnsureConnected"/> must have one caller at a time.</remarks>
public sealed class ConnectionSlot(TimeProvider time) : IDisposable
{
    /// <summary>The default time limit for connecting. It is generous because no request waits for it.</summary>
    public static readonly TimeSpan DefaultConnectTimeout = TimeSpan.FromSeconds(10);

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(1000, 60_000);

    private readonly CancellationTokenSource _closing = new();
    private RequestConnection? _connection;
    private TimeSpan _notBefore;
    private int _attempts;

    public TimeSpan ConnectTimeout { get; init; } = DefaultConnectTimeout;

    /// <summary>Gets the latest connection, which may be closed, or null if there is none.</summary>
    public RequestConnection? Current => Volatile.Read(ref _connection);

    /// <summary>Gets a task that completes when the latest attempt to connect has succeeded or failed.</summary>
    public Task Attempt { get; private set; } = Task.CompletedTask;

    /// <summary>Starts connecting if there is no open connection and the backoff has elapsed.</summary>
    /// <param name="connect">Opens the connection, or returns null if a connection is not possible.</param>
    public void EnsureConnected(Func<CancellationToken, Task<RequestConnection?>> connect)
    {
        TimeSpan now = time.GetElapsedTime(0);
        if (!Attempt.IsCompleted || now < _notBefore)
            return;
        if (Current is { IsOpen: true })
        {
            _attempts = 0;
            return;
        }

        _notBefore = now + Backoff.GetDelay(++_attempts);
        Attempt = ConnectAsync(connect);
    }

    /// <summary>Ends the backoff. Only the caller of <see cref="EnsureConnected"/> may call this.</summary>
    public void ResetBackoff()
    {
        _attempts = 0;
        _notBefore = TimeSpan.Zero;
    }

    public void Dispose()
    {
        _closing.Cancel();
        Close();
        _closing.Dispose();
    }

    private void Close() =>
        Interlocked.Exchange(ref _connection, null)?.Close(new RequestLostException("The route to the silo was closed."));

    private async Task ConnectAsync(Func<CancellationToken, Task<RequestConnection?>> connect)
    {
        using CancellationTokenSource timeout = new(ConnectTimeout, time);
        using CancellationTokenSource deadline = CancellationTokenSource.CreateLinkedTokenSource(_closing.Token, timeout.Token);
        try
        {
            Interlocked.Exchange(ref _connection, await connect(deadline.Token).ConfigureAwait(false));
        }
        catch (Exception fault) when (fault is not OutOfMemoryException)
        {
            // Requests use Orleans calls meanwhile. Those report network problems, and the silo logs the connections that it rejects.
        }

        if (_closing.IsCancellationRequested)
            Close();
    }
}
