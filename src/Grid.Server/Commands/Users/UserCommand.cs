using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Server.Clusters;
using Grid.Server.Terminals;
using Microsoft.Extensions.DependencyInjection;
using Spectre.Console;

namespace Grid.Server.Commands.Users;

/// <summary><c>grid user</c>: manages users and permissions.</summary>
internal static class UserCommand
{
    public static Command Create() => new("user",
        "Manage users and permissions. A cluster without users gives every client full access.")
    { CreateAdd(), CreateGrant(), CreateRemove(), CreateList(), CreateHash() };

    private static Command CreateAdd()
    {
        Argument<string> name = Name("The user name (Security:User), or a URI, DNS name, common name or subject from the user's certificate.");
        Argument<string[]> grants = Grants(ArgumentArity.OneOrMore);
        Option<bool> certificate = new("--certificate")
        {
            Description = "Create the user without a password, for certificate authentication only.",
        };
        ConnectOptions connect = new();
        Command add = new("add", "Add a user. Prompts for the password, or reads it from standard input.") { name, grants, certificate };
        connect.AddTo(add);
        add.SetAction(async (parsed, cancellation) =>
        {
            UserRecord user = Make(parsed, name, grants);
            if (!parsed.GetValue(certificate))
                user.Password = PasswordHash.Of(PasswordPrompt.AskNew(user.Name));
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            return await AnnounceAsync(await UsersOf(cluster).SetUserAsync(user, isNew: true), $"User '{user.Name}' was added.");
        });
        return add;
    }

    private static Command CreateGrant()
    {
        Argument<string> name = Name("The user name.");
        Argument<string[]> grants = Grants(ArgumentArity.ZeroOrMore);
        Option<bool> password = new("--password")
        {
            Description = "Also change the password. Prompts for it, or reads it from standard input.",
        };
        ConnectOptions connect = new();
        Command grant = new("grant",
            "Replace all of a user's permissions. The change applies from the user's next request.")
        { name, grants, password };
        connect.AddTo(grant);
        grant.SetAction(async (parsed, cancellation) =>
        {
            UserRecord user = Make(parsed, name, grants);
            if (parsed.GetValue(password))
                user.Password = PasswordHash.Of(PasswordPrompt.AskNew(user.Name));
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            return await AnnounceAsync(await UsersOf(cluster).SetUserAsync(user, isNew: false),
                $"User '{user.Name}' has {(user.Grants.Count == 0 ? "no permissions" : string.Join(' ', user.Grants))}.");
        });
        return grant;
    }

    private static Command CreateRemove()
    {
        Argument<string> name = Name("The user name.");
        ConnectOptions connect = new();
        Command remove = new("remove",
            "Remove a user and disconnect their clients. Removing the last user gives every client full access again.")
        { name };
        connect.AddTo(remove);
        remove.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            return await AnnounceAsync(await UsersOf(cluster).RemoveUserAsync(parsed.GetValue(name)!),
                $"User '{parsed.GetValue(name)}' was removed.");
        });
        return remove;
    }

    private static Command CreateList()
    {
        Option<bool> json = new("--json") { Description = "Print the result as JSON." };
        ConnectOptions connect = new();
        Command list = new("list", "List the users and their permissions.") { json };
        connect.AddTo(list);
        list.SetAction(async (parsed, cancellation) =>
        {
            await using ClusterConnection cluster = await connect.OpenAsync(parsed, cancellation);
            UserRecord[] users = [.. (await UsersOf(cluster).GetUsersAsync()).OrderBy(static user => user.Name, StringComparer.Ordinal)];
            if (parsed.GetValue(json))
            {
                Terminal.WriteJson(users.Select(static user => new { user.Name, Password = user.Password.Length > 0, user.Grants }));
                return ExitCode.Done;
            }

            Table table = new Table().Border(TableBorder.None).AddColumns("user", "authentication", "permissions");
            foreach (UserRecord user in users)
                table.AddRow(Markup.Escape(user.Name), user.Password.Length > 0 ? "password, certificate" : "certificate", Markup.Escape(string.Join(' ', user.Grants)));
            if (users.Length > 0)
                Terminal.Out.Write(table);
            else
                await Console.Out.WriteLineAsync("There are no users, so any client that can reach a silo has full access.");
            return ExitCode.Done;
        });
        return list;
    }

    private static Command CreateHash()
    {
        Command hash = new("hash",
            "Print a password hash for Security:AdministratorPassword. Prompts for the password, or reads it from standard input.");
        hash.SetAction(static async _ =>
        {
            await Console.Out.WriteLineAsync(PasswordHash.Of(PasswordPrompt.AskNew("the administrator")));
            return ExitCode.Done;
        });
        return hash;
    }

    private static Argument<string> Name(string description) => new("NAME") { Description = description };

    private static Argument<string[]> Grants(ArgumentArity arity) => new("KEYSPACE=RIGHTS")
    {
        Arity = arity,
        Description = "Permissions on a keyspace, on a prefix ('orders*') or on all keyspaces ('*'): read, write, delete, scan, or data " +
            "for all four. Only with '*': view, export, administer, or all for everything. Example: orders=read,write.",
    };

    /// <exception cref="CommandException">A grant is malformed.</exception>
    private static UserRecord Make(ParseResult parsed, Argument<string> name, Argument<string[]> grants) => new()
    {
        Name = parsed.GetValue(name)!,
        Grants = [.. (parsed.GetValue(grants) ?? []).Select(static text => UserGrant.Parse(text, out string? problem)?.ToString() ?? throw new CommandException(ExitCode.Usage, problem!))],
    };

    private static IUserGrain UsersOf(ClusterConnection cluster) => cluster.Services.GetRequiredService<IGrainFactory>().GetGrain<IUserGrain>(0);

    private static async Task<int> AnnounceAsync(UserAnswer answer, string done)
    {
        if (answer.Problem is { } problem)
            throw new CommandException(ExitCode.Failed, $"nothing was changed: {problem}.");
        if (answer.Silent.Length > 0)
            Terminal.Note($"{string.Join(", ", answer.Silent)} did not respond and will pick up the change within 10 s.");
        await Console.Out.WriteLineAsync(done);
        return ExitCode.Done;
    }
}
