using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;

namespace Grid.Server.Commands.Following;

/// <summary>The options for the credentials of a link. The command reads their files, and the cluster stores the contents.</summary>
internal sealed class SecretOptions
{
    private readonly Option<string?> _user;
    private readonly Option<string?> _credentials;
    private readonly (string Secret, Option<string?> Path)[] _files;

    /// <param name="prefix">The first word of the options' names.</param>
    /// <param name="peer">The system that the credentials are for.</param>
    public SecretOptions(string prefix, string peer)
    {
        _user = new($"--{prefix}-user") { Description = $"The user at {peer}.", HelpName = "NAME" };
        _credentials = new($"--{prefix}-credentials")
        {
            Description = $"The subdirectory of Security:CredentialsDirectory from which silos read the credentials for {peer}. The cluster " +
                "then does not store them.",
            HelpName = "NAME",
        };
        _files =
        [
            (FollowSecrets.Password, FileOption("password-file", "A file with that user's password.")),
            (FollowSecrets.Authority, FileOption("ca", $"The PEM certificate of the authority that signed the certificate of {peer}.")),
            (FollowSecrets.Certificate, FileOption("cert", $"A PEM client certificate for {peer}.")),
            (FollowSecrets.Key, FileOption("key", "The PEM key of that client certificate.")),
        ];

        Option<string?> FileOption(string name, string description) => new($"--{prefix}-{name}") { Description = description, HelpName = "FILE" };
    }

    public void AddTo(Command command)
    {
        command.Add(_user);
        foreach ((_, Option<string?> path) in _files)
            command.Add(path);
        command.Add(_credentials);
    }

    /// <exception cref="CommandException">A file cannot be read.</exception>
    public Dictionary<string, string> Read(ParseResult parsed)
    {
        Dictionary<string, string> secrets = [];
        if (parsed.GetValue(_user) is { } user)
            secrets[FollowSecrets.User] = user;
        if (parsed.GetValue(_credentials) is { } name)
            secrets[FollowSecrets.Credentials] = name;
        foreach ((string secret, Option<string?> option) in _files)
        {
            try
            {
                if (parsed.GetValue(option) is { } path)
                    secrets[secret] = SecretText.Normalize(File.ReadAllText(path));
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or ArgumentException)
            {
                throw new CommandException(ExitCode.Usage, $"{option.Name}: {failure.Message}", failure);
            }
        }

        return secrets;
    }
}
