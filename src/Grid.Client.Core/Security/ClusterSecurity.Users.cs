using System.Net;
using System.Net.Security;
using Microsoft.AspNetCore.Connections;

namespace Grid.Client.Security;

/// <content>The client's credentials.</content>
internal sealed partial class ClusterSecurity
{
    /// <summary>Whether the client authenticates with a user name and password or with a token.</summary>
    public bool LogsIn => _options.User.Length > 0 || _options.TokenFile.Length > 0;

    /// <summary>A description of the credentials, for messages.</summary>
    public string User => _options.User.Length > 0 ? $"user '{_options.User}'" : $"the token in {_options.TokenFile}";

    /// <summary>Builds a <see cref="LoginFrame.Login"/> frame from the current credentials.</summary>
    /// <exception cref="IOException">The token file cannot be read.</exception>
    public byte[] MakeLogin() => _options.User.Length > 0
        ? LoginFrame.Login(_options.User.Trim(), SecretText.Normalize(_options.UserPassword))
        : LoginFrame.Login("", ReadToken());

    /// <summary>Returns whether the connection is encrypted or loopback, or plaintext credentials are explicitly allowed.</summary>
    public bool MaySendPassword(ConnectionContext connection) =>
        connection.Features.Get<SslStream>() is not null || _options.AllowInsecure || connection.RemoteEndPoint is IPEndPoint { Address: { } address } && IPAddress.IsLoopback(address);

    /// <summary>The error of a missing file would repeat the setting, which may be the token itself.</summary>
    private string ReadToken() => File.Exists(_options.TokenFile)
        ? File.ReadAllText(_options.TokenFile).Trim()
        : throw new FileNotFoundException(
            $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.TokenFile)} is not the path of a file that exists. Specify the " +
            "token's file, not its text.");
}
