using System.Text;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;
using Grid.Resp.Scripting;

namespace Grid.Resp.Sessions;

/// <summary>Runs a call that has a script whose result the client may cache, and tracks the keys that its shard reports.</summary>
internal sealed class TrackedScriptCall : ShardCall
{
    private readonly ShardCall _call;
    private readonly Tracker? _tracker;
    private readonly long _began;

    private TrackedScriptCall(ShardCall call, ReadOnlySpan<byte> key)
        : base(call.Session, call.Keyspace, call.Shard, key, call.IsWrite)
    {
        Command = call.Command;
        _call = call;
        _tracker = call.Session.State.Tracker;
        _began = call.Session.Server.Tracking.BeginScript();
    }

    public static void Send(ShardCall call, in Operation operation)
    {
        byte[] command = operation.Value.ToArray();
        RespRequest request = RespRequest.Build(reads => reads.Add(ScriptReads.Command.Name).Add(command));
        TrackedScriptCall tracked = new(call, operation.Key) { IsBarrier = true };
        call.Session.Server.Data.Send(tracked, operation with { Value = request.Encoded });
    }

    /// <summary>The call's reply is still pending, so an invalidation follows it.</summary>
    public override void Complete(ReadOnlySpan<byte> reply)
    {
        RespReader reader = new(reply);
        if (reader.Read().Type != RespType.Error)
        {
            reply = reader.ReadEncoded();
            if (_tracker is not null && _tracker == Session.State.Tracker && !TryTrack(_tracker, reader))
                _tracker.Gate.InvalidateAllAfter(_call.CachedScript!);
        }

        _call.WrittenVersion = WrittenVersion;
        _call.Complete(reply);
    }

    public override void Fail(ReadOnlySpan<byte> error) => _call.Fail(error);

    private bool TryTrack(Tracker tracker, RespReader reader)
    {
        RespValue keys = reader.Read();
        bool isTracked = !keys.IsNull;
        for (long left = keys.Number / 2; left > 0 && isTracked; left--)
        {
            string keyspace = Encoding.UTF8.GetString(reader.Read().Text);
            isTracked = Session.Server.Tracking.TryTrackRead(tracker, _call.CachedScript!, keyspace, reader.Read().Text, _began);
        }

        return isTracked;
    }
}
