using Grid.Client.Operations;

namespace Grid.Resp.Sessions;

/// <summary>Decides whether a connection's client still wants its pops to run. Thread-safe.</summary>
/// <remarks>
/// A client that has closed its socket is indistinguishable from one that has only finished sending, as <c>nc</c> does. As in Redis, the commands
/// before the end of the input therefore run. The client counts as gone once they stall, or if it was blocked.
/// </remarks>
internal sealed class ClientPresence(ClientState state, TimeProvider time) : IRecipient
{
    /// <summary>Longer than a healthy cluster needs for a reply, and shorter than the timeouts of clients.</summary>
    public static readonly TimeSpan StallTime = TimeSpan.FromMilliseconds(250);

    private volatile bool _isInputOver;
    private long _progressAt;

    public Interest Interest =>
        !_isInputOver ? state.Blocked?.Wait?.Interest ?? Interest.UntilDeadline
        : IsStalled || state.Blocked is { IsWaiting: true } ? Interest.Gone
        : Interest.UntilDeadline;

    private bool IsStalled => time.GetElapsedTime(Volatile.Read(ref _progressAt)) > StallTime;

    public void OnInputEnded()
    {
        if (_isInputOver)
            return;
        Volatile.Write(ref _progressAt, state.ActiveAt);
        _isInputOver = true;
    }

    /// <summary>Reports that a call has completed. That does not end a stall.</summary>
    public void OnProgress()
    {
        if (_isInputOver && !IsStalled)
            Volatile.Write(ref _progressAt, time.GetTimestamp());
    }
}
