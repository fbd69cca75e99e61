using System.Text;
using Grid.Client;
using Grid.Client.Security;

namespace Grid.Server.Terminals;

/// <summary>Reads passwords without echo. Passwords are never accepted as arguments, which any user of the machine can read.</summary>
internal static class PasswordPrompt
{
    /// <summary>Prompts twice for a new password, or reads one line if standard input is redirected.</summary>
    /// <exception cref="CommandException">The password is empty, or the two entries differ.</exception>
    public static string AskNew(string user)
    {
        string password = Ask($"New password for {user}: ");
        if (password.Length == 0)
            throw new CommandException(ExitCode.Usage,
                "the password must not be empty. In a script, pipe it to the standard input of this command.");
        return Console.IsInputRedirected || Ask("Confirm password: ") == password ? password : throw new CommandException(ExitCode.Usage,
            "the passwords do not match; nothing was changed.");
    }

    /// <summary>Prompts for the user's password if the configuration specifies a user without one.</summary>
    public static void Complete(GridSecurityOptions security)
    {
        if (security.User.Length > 0 && security.UserPassword.Length == 0 && !Console.IsInputRedirected)
            security.UserPassword = Ask($"Password for {security.User}: ");
    }

    /// <summary>Prompts once, or reads one line if standard input is redirected.</summary>
    public static string Ask(string question)
    {
        if (Console.IsInputRedirected)
            return SecretText.Normalize(Console.In.ReadLine() ?? "");
        Console.Error.Write(question);
        StringBuilder typed = new();
        for (ConsoleKeyInfo key = Console.ReadKey(intercept: true); key.Key != ConsoleKey.Enter; key = Console.ReadKey(intercept: true))
        {
            if (key.Key == ConsoleKey.Backspace)
                typed.Length = Math.Max(typed.Length - 1, 0);
            else if (!char.IsControl(key.KeyChar))
                typed.Append(key.KeyChar);
        }

        Console.Error.WriteLine();
        return typed.ToString();
    }
}
