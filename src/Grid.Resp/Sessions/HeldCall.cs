using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;

namespace Grid.Resp.Sessions;

/// <summary>A call that waits for earlier calls of its connection, with a copy of its operation.</summary>
internal sealed class HeldCall(ShardCall call, in Operation operation)
{
    private readonly OperationKind _kind = operation.Kind;
    private readonly OperationFlags _flags = operation.Flags;
    private readonly byte[] _value = operation.Value.ToArray();

    public ShardCall Call => call;

    public byte[] Key { get; } = operation.Key.ToArray();

    public ulong Principal { get; } = operation.Principal;

    /// <summary>The number of <see cref="CallGroup">groups</see> that the call may still join.</summary>
    public int GroupsLeft { get; set; }

    public bool MayJoin => GroupsLeft > 0;

    public Operation Operation => new() { Kind = _kind, Flags = _flags, Principal = Principal, Key = Key, Value = _value };

    /// <summary>Adds the operation as a nested command.</summary>
    public void WriteTo(CommandWriter group) => group.Add(call.Keyspace).Add(_kind switch
    {
        OperationKind.Get => RespRequest.Build(get => get.Add("GET").Add(Key)).Encoded,
        OperationKind.Set => RespRequest.Build(set => set.Add("SET").Add(Key).Add(_value)).Encoded,
        _ => _value,
    });
}
