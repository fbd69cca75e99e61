using Grid.Commands.Transactions;
using Grid.Formats.Commands;

namespace Grid.Resp.Scripting.Runtime;

/// <summary>The commands of the Redis port, as scripts use them. Implementations are thread-safe.</summary>
internal interface IScriptPort
{
    /// <summary>Runs a command that uses no keys, such as INFO, and writes its reply, which can be an error.</summary>
    /// <returns>False if the port has no such command that a script may call.</returns>
    bool TryRun(ScriptCall call, CommandArguments arguments, ReadOnlySpan<byte> encoded, RespWriter reply);

    /// <summary>Returns whether the script's user has the permissions for a command, or null if the command is unknown.</summary>
    bool? IsPermitted(ScriptCall call, CommandArguments arguments);

    /// <summary>Returns the text of a script that this silo's port has loaded, or null.</summary>
    byte[]? FindScript(string sha);

    /// <summary>Returns the text of a script from the port of a silo, or null if that silo does not respond.</summary>
    /// <exception cref="CommandException">That port no longer has the script.</exception>
    Task<byte[]?> FetchScriptAsync(string silo, string sha);
}
