using System.Text;
using Grid.Client;
using Grid.Client.Keyspaces;
using Grid.Formats.Commands;

namespace Grid.Resp.Sessions;

/// <summary>Resolves the argument of SELECT, which is the number of a database or the name of a keyspace.</summary>
internal static class DatabaseSelection
{
    /// <summary>Returns the keyspace, or null with the error. As in Redis, the later commands check the permissions.</summary>
    public static string? Find(ClientState state, ReadOnlySpan<byte> argument, out string? error)
    {
        if (NumberText.TryParse(argument, out long database))
        {
            error = database >= 0 && database < state.Databases.Count ? null : "ERR DB index is out of range";
            return error is null ? state.Databases[(int)database] : null;
        }

        // A malformed number, such as 01 or 1.5, must not select an empty keyspace.
        string name = argument.Length > GridLimits.KeyspaceNameLengthMax ? "" : Encoding.ASCII.GetString(argument);
        bool isName = Checks.IsKeyspaceName(name) && name.Any(char.IsAsciiLetter);
        error = isName ? null : "ERR value is not an integer or out of range";
        return isName ? name : null;
    }
}
