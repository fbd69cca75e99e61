using Grid.Client.Operations;

namespace Grid.Resp.Sessions;

/// <summary>Lets other connections observe and end the wait of a blocking command. Thread-safe.</summary>
/// <param name="connection">Ends the wait when the client disconnects.</param>
internal sealed class BlockedCommand(CancellationToken connection) : IDisposable
{
    private readonly CancellationTokenSource _ended = CancellationTokenSource.CreateLinkedTokenSource(connection);

    public CancellationToken Token => _ended.Token;

    /// <summary>Whether the command has to wait, as opposed to making its first attempt.</summary>
    public bool IsWaiting { get; set; }

    /// <summary>The keys that can end the wait.</summary>
    public byte[][] Keys { get; set; } = [];

    /// <summary>Whether the deletion of a key ends the wait with an error.</summary>
    public bool EndsOnDelete { get; set; }

    /// <summary>The wait for keys, once it has made an attempt.</summary>
    public IRecipient? Wait { get; set; }

    /// <summary>Whether the command must fail instead of timing out.</summary>
    public bool EndsWithError { get; private set; }

    /// <returns>False if the command is no longer waiting.</returns>
    public bool TryUnblock(bool withError)
    {
        try
        {
            EndsWithError = withError;
            IsWaiting = false;
            _ = _ended.CancelAsync();
            return true;
        }
        catch (ObjectDisposedException)
        {
            return false;
        }
    }

    public void Dispose() => _ended.Dispose();
}
