using Grid.Security.Users;

namespace Grid.Cluster.Tests.Security;

/// <summary>Hashes passwords with one iteration, for tests in which the cost of a login doesn't matter.</summary>
internal static class CheapHash
{
    public static string Of(string password) => PasswordHash.Of(password, rounds: 1);
}
