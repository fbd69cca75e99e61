using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;

namespace Grid.Resp.Sessions;

/// <summary>Provides the Lua code that a command names. The cluster stores it, and the port keeps a copy for the command's translator.</summary>
internal interface ICodeSource
{
    /// <summary>Returns whether the port's copy can answer for a command.</summary>
    bool IsReady(RespSession session, CommandArguments arguments);

    /// <summary>Updates the copy for a command. The code may turn out not to exist.</summary>
    Task FetchAsync(RespSession session, RespRequest request);

    /// <summary>Writes the arguments that the shard needs after the command's name. They include the code.</summary>
    /// <exception cref="CommandException">The port's copy does not have the code.</exception>
    void WriteArguments(RespSession session, CommandArguments arguments, CommandWriter command);
}
