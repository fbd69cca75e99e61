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
}
