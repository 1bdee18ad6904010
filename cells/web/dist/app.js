document.getElementById("app").textContent = "Waggle";
