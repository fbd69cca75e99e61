using System.Text;
using Grid.Security.OrleansInternals;

namespace Grid.Security;

/// <summary>
/// Checks the messages that a client sends to Orleans' gateway, which trusts the sender in each message and forwards it to any target.
/// <see cref="GatewayReader"/> disconnects a client that sends a forbidden message, and writes the connection's identity into calls to
/// Grid's grains.
/// </summary>
/// <param name="caller">The client that owns the connection.</param>
/// <param name="rules">The allowed targets.</param>
/// <param name="onBroken">Receives the reason for a disconnect.</param>
internal sealed class FrameGuard(Caller caller, TargetRules rules, Action<string> onBroken)
{
    private readonly byte[] _client = Encoding.UTF8.GetBytes(caller.Client);
    private readonly byte[] _sender = MessageHead.EncodeKey(caller.Sender);

    /// <summary>The start of the keys of the grains that deliver durable streams to this client.</summary>
    private readonly byte[] _ownRelays = Encoding.UTF8.GetBytes($"{GrainTypePrefix.ClientPrefix}/{caller.Client}{Caller.ObjectMark}");

    public void OnBroken(string reason) => onBroken(reason);

    /// <summary>Returns the encoded key that replaces the sender's, or nothing to keep it.</summary>
    /// <exception cref="InvalidDataException">The message is forbidden.</exception>
    public ReadOnlySpan<byte> Check(in MessageHead head)
    {
        ReadOnlySpan<byte> key = head.SenderKey;
        bool isOwnKey = key.StartsWith(_client) && (key.Length == _client.Length || key[_client.Length] == Caller.ObjectMark);
        if (!isOwnKey || !head.SenderType.SequenceEqual(GrainTypePrefix.ClientPrefixBytes.Span))
            throw new InvalidDataException("it sent a message with a forged sender");

        // A response repeats the updates of a request that silos forwarded. MessageHead.Write removes them.
        if (head.UpdatesDirectory && !head.IsAnswer)
            throw new InvalidDataException("it sent a grain directory update");
        bool isAnswerToClient = head.IsAnswer && head.TargetType.SequenceEqual(GrainTypePrefix.ClientPrefixBytes.Span);
        if (isAnswerToClient && OrleansNames.IsHostedClientKey(head.TargetKey))
            throw new InvalidDataException("it sent a response to a silo's internal call");
        if (head.TargetType.SequenceEqual("grid-stream-relay"u8) && head.IsAnswer && !head.TargetKey.StartsWith(_ownRelays))
            throw new InvalidDataException("it responded to the events of another client");
        if (!rules.MaySend(head.TargetType, head.IsAnswer))
        {
            throw new InvalidDataException(
                $"it {(head.IsAnswer ? "responded to" : "called")} '{Encoding.UTF8.GetString(head.TargetType)}', which is not available to "
                + "clients (a client version without user support also does this)");
        }

        return rules.IsGridGrain(head.TargetType) ? _sender : default(ReadOnlySpan<byte>);
    }
}
