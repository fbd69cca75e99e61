using System.Globalization;
using System.Text;
using Grid.Core.Tests.Commands;

namespace Grid.Testing;

/// <summary>A minimal Redis protocol client for tests, over a connection that the caller opens.</summary>
internal sealed class RedisTalk(BufferedStream connection)
{
    /// <summary>Sends a command made of strings, numbers and bytes. Returns a string, a number, bytes, null or a list of these.</summary>
    /// <exception cref="InvalidOperationException">The server returned an error, which becomes the message.</exception>
    public object? Call(params object[] command) => CallMany([command])[0];

    /// <summary>Pipelines several commands and returns their replies.</summary>
    /// <exception cref="InvalidOperationException">The server returned an error for one of the commands.</exception>
    public List<object?> CallMany(IReadOnlyCollection<object[]> commands)
    {
        foreach (object[] command in commands)
            Send(command);
        connection.Flush();
        List<object?> replies = [.. commands.Select(_ => ToObject(Reply.Read(connection)))];
        return replies.OfType<InvalidOperationException>().FirstOrDefault() is { } refused ? throw refused : replies;
    }

    private void Send(object[] command)
    {
        connection.Write(Encoding.ASCII.GetBytes($"*{command.Length}\r\n"));
        foreach (object part in command)
        {
            byte[] bytes = part as byte[] ?? Encoding.UTF8.GetBytes(Convert.ToString(part, CultureInfo.InvariantCulture)!);
            connection.Write(Encoding.ASCII.GetBytes($"${bytes.Length}\r\n"));
            connection.Write(bytes);
            connection.Write("\r\n"u8);
        }
    }

    private static object? ToObject(Reply reply) => reply switch
    {
        { Items: { } items } => items.Select(ToObject).ToList(),
        { Text: null } => null,
        { IsError: true } => new InvalidOperationException(reply.Text),
        { Type: ':' } => long.Parse(reply.Text, CultureInfo.InvariantCulture),
        { Type: '$' } => Encoding.Latin1.GetBytes(reply.Text),
        _ => reply.Text,
    };
}
