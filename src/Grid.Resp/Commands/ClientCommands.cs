using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>The subcommands of CLIENT that set up the caller's own connection.</summary>
internal static class ClientCommands
{
    private const int MaxNameBytes = 1024;

    public static RespCommand[] All =>
    [
        new("CLIENT ID", 2) { Handler = static (session, _, reply) => reply.Integer(session.State.Id) },
        new("CLIENT GETNAME", 2) { Handler = GetName },
        new("CLIENT SETNAME", 3) { Handler = SetName },
        new("CLIENT SETINFO", 4) { Handler = SetInfo },
        new("CLIENT REPLY", 3) { Handler = SetReplyMode, Traits = CommandTraits.NotInTransaction },

        // As in Valkey, a server ignores the capabilities that it doesn't use.
        new("CLIENT CAPA", -3) { Handler = static (_, _, reply) => reply.Ok() },
    ];

    /// <exception cref="CommandException">The name would break the output of CLIENT LIST.</exception>
    public static string ParseName(ReadOnlySpan<byte> name, string subject)
    {
        if (name.ContainsAnyExceptInRange((byte)'!', (byte)'~'))
            throw new CommandException($"ERR {subject} cannot contain spaces, newlines or special characters.");
        return name.Length <= MaxNameBytes ? Encoding.ASCII.GetString(name) : throw CommandException.Limit($"a name can have at most {MaxNameBytes} bytes");
    }

    private static void GetName(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (session.State.Name.Length == 0)
            reply.Null();
        else
            reply.Bulk(session.State.Name);
    }

    private static void SetName(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.State.Name = ParseName(arguments[2], "Client names");
        reply.Ok();
    }

    private static void SetInfo(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Is(2, "LIB-NAME"u8))
            session.State.LibraryName = ParseName(arguments[3], "lib-name");
        else if (arguments.Is(2, "LIB-VER"u8))
            session.State.LibraryVersion = ParseName(arguments[3], "lib-ver");
        else
            throw new CommandException($"ERR Unrecognized option '{CommandException.Quote(arguments[2])}'");
        reply.Ok();
    }

    private static void SetReplyMode(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        ClientState state = session.State;
        state.ReplyMode = arguments.Is(2, "ON"u8) ? ReplyMode.On
            : arguments.Is(2, "OFF"u8) ? ReplyMode.Off
            : !arguments.Is(2, "SKIP"u8) ? throw CommandException.Syntax()
            : state.ReplyMode == ReplyMode.Off ? ReplyMode.Off : ReplyMode.Skip;
        state.IsMuted = state.ReplyMode != ReplyMode.On;
        reply.Ok();
    }
}
