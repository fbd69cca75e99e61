using Grid.Client.Control;
using Grid.Security;
using Grid.Silo.Requests;
using Grid.Silo.Topics;

namespace Grid.Silo.Operators;

/// <summary>Gives the control calls of a connection their topic session, which it creates on first use.</summary>
internal sealed class ControlSession(ControlMethods methods) : IControlSession
{
    private readonly Lock _lock = new();
    private ConnectionTopics? _topics;
    private bool _hasEnded;

    public Task<byte[]> ExecuteAsync(ControlMethod method, ReadOnlyMemory<byte> body, Caller? caller) =>
        methods.ExecuteAsync(method, body, caller, GetTopics);

    public void End()
    {
        lock (_lock)
        {
            _hasEnded = true;
            _ = _topics?.EndAsync();
        }
    }

    private ConnectionTopics GetTopics()
    {
        lock (_lock)
        {
            ObjectDisposedException.ThrowIf(_hasEnded, this);
            return _topics ??= methods.CreateTopics();
        }
    }
}
